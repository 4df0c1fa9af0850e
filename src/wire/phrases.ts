// The phrases by which raftbeat recognizes its own messages.
//
// A message can come from a peer that runs the previous release, and no field carries the same fact. If you
// reword one, recognize both wordings here. For a new situation, add a field instead of a phrase.

/** The start of a leader's health text during a handover. */
export function handoverHeadline(ip: string): string {
  return `${ip} is handing over leadership`;
}

/** The start of a health text without a leader. */
export const NO_LEADER = 'There is no leader';

/** Matches the sentences of such a text that come before the cause. */
export const PREAMBLE: RegExp =
  /^(There is no leader in|No peer answers,|An event loop delay|\S+ is handing over|It is waiting for) /;

/** Matches the sentences that tell the operator what to do. */
export const NEXT_STEP: RegExp = /^(Start|Call|If this persists)\b/;

/** Matches the sentences that describe a symptom, and give no advice. */
export const SYMPTOM: RegExp = / (has not responded since|not running normally) /;

/** Part of every health text that advises disaster recovery. */
export const RECOVER_COMMAND = '`raftbeat recover';

/** Part of a replica's health text while its record is unavailable. */
export const RECORD_UNAVAILABLE = 'cannot use the shared record';

/** Returns the words by which an error or a warning refers to a job or a schedule. */
export function jobSubjectIn(message: string): string | undefined {
  return /the whileLeader job(?: "(?:[^"\\]|\\.)*")?|schedule "(?:[^"\\]|\\.)*"/.exec(message)?.[0];
}

/** The start of the message with which the dashboard asks for its token. */
export const TOKEN_REFUSAL = 'missing or invalid token';

/** Returns the message with which the node `local` rejects a request for the node `to`. */
export function misdirectedText(to: unknown, local: string): string {
  return `request is addressed to ${to}, but this node is ${local}`;
}

/** Returns the `local` of a `misdirectedText`. No field of the reply carries that id. */
export function answeringId(message: unknown): string | undefined {
  return typeof message === 'string'
    ? /, but this node is ([^\s\p{Cc}]{1,300})$/u.exec(message)?.[1]
    : undefined;
}

/** The message that rejects a request whose signature the node has already accepted. */
export const SIGNATURE_USED = 'request is a replay: its signature was already used';

/** The message that rejects a request which the node may have accepted before it restarted. */
export const SIGNED_BEFORE_START = 'request was signed before this node started';

/** Whether a node rejected a request as a possible replay. If so, an earlier copy may have taken effect. */
export function isReplayRejection({ message }: Error): boolean {
  return message === SIGNATURE_USED || message === SIGNED_BEFORE_START;
}
