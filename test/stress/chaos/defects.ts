import type { Patch } from '../../support/bundled.ts';
import type { ChaosOptions } from './launch.ts';
import type { TransportName } from './settings.ts';

const FILES = 'stores/file/files.ts';

const patch = (file: string, find: string, replace: string): Patch => ({ file, find, replace });

/** A seeded bug that the chaos test must detect. */
export interface SeededBug extends Pick<ChaosOptions, 'patches' | 'checksTokens' | 'faults'> {
  readonly name: string;
  readonly transport: TransportName;
}

export const DEFECTS: readonly SeededBug[] = [
  {
    name: 'no fsync',
    transport: 'websocket',
    patches: [
      patch(FILES, 'await syncFile(file);', ''),
      patch(FILES, 'await syncFile(directory);', ''),
      patch(FILES, 'await syncFile(parent);', ''),
      patch(FILES, ' | O_SYNC', ''),
      patch('stores/file/append-only-file.ts', 'constants.O_DSYNC : 0', '0 : 0'),
    ],
  },
  {
    name: 'vote not saved',
    transport: 'http',
    patches: [
      patch(
        'stores/file/file.ts',
        'const format = opened.data',
        "if (JSON.parse(opened.saved ?? 'null') !== null) return; const format = opened.data",
      ),
    ],
    // Restart all nodes together, because a single restarted node relearns the term from its peers, which can
    // hide the bug.
    faults: ['SIGKILL of all', 'resign'],
  },
  {
    name: 'lease from arrival',
    transport: 'websocket',
    patches: [
      patch(
        'core/lease.ts',
        'acknowledged(ip: string, sentAt: number, now: number): void {',
        'acknowledged(ip: string, _: number, now: number): void { const sentAt = this.timeOf(now);',
      ),
    ],
    faults: ['SIGSTOP, then partition'],
  },
  { name: 'token not checked', transport: 'http', checksTokens: false },
  {
    name: 'unauthenticated path',
    transport: 'http',
    patches: [
      patch(
        'transports/http/handler.ts',
        'if (auth !== null) this',
        "if (auth !== null && (type !== 'vote' || req.headers[AUTH_HEADER] !== undefined)) this",
      ),
    ],
  },
];
