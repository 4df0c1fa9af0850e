// Shortens `health.text` while there is no leader. That text is written for a log, and ends in disaster recovery.

import {
  NEXT_STEP,
  NO_LEADER,
  PREAMBLE,
  RECORD_UNAVAILABLE,
  RECOVER_COMMAND,
  SYMPTOM,
} from '../../wire/phrases.ts';

/** A full stop outside parentheses, which quote errors. */
const SENTENCE_END = /\. (?![^(]*\))/;
const HEADLINE = new RegExp(`^${NO_LEADER}\\. `);

export interface Summary {
  readonly cause: string;
  /** Empty if there is nothing to do but wait. */
  readonly nextStep: string;
  /** Whether the text says more than the summary. */
  readonly hasMore: boolean;
}

/** Returns null unless `text` explains why there is no leader. */
export function summarizeNoLeader(text: string): Summary | null {
  if (!text.startsWith(NO_LEADER)) return null;
  const sentences = text.replace(HEADLINE, '').split(SENTENCE_END);
  const causes = sentences.findIndex((sentence) => !PREAMBLE.test(sentence)) + 1 || sentences.length;
  const rest = sentences.slice(causes);
  const step = rest.find((sentence) => NEXT_STEP.test(sentence)) ?? otherStepOf(text, rest);
  return {
    cause: `${sentences.slice(0, causes).join('. ')}.`,
    nextStep: step === undefined ? '' : `${step}.`,
    hasMore: rest.some((sentence) => sentence !== step),
  };
}

function otherStepOf(text: string, rest: readonly string[]): string | undefined {
  if (text.includes(RECOVER_COMMAND))
    return 'The cluster must be recovered by hand; the full diagnosis has the steps';
  const advice = rest.find((sentence) => !SYMPTOM.test(sentence));
  if (advice !== undefined || !text.includes(RECORD_UNAVAILABLE)) return advice;
  return 'Check the database or server that holds the record. The replicas keep retrying';
}
