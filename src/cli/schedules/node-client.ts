// Sends the signed `schedules` command to a node or host.
import type { RaftError } from '../../core/errors.ts';
import { HttpClient } from '../../transports/http/client.ts';
import { settingsOf } from '../../transports/http/options.ts';
import { replyFields } from '../../wire/error-reply.ts';
import { isReplayRejection } from '../../wire/phrases.ts';
import type { SchedulesRequest } from '../../wire/schedules.ts';
import { type Address, readAddress } from '../address.ts';
import { fetchState, httpOptions, withTimeout } from '../client.ts';
import type { ClientOptions } from '../options.ts';
import { errorIn, lostReply, withAdvice } from './replies.ts';

/** Returns the undecoded reply. @throws RaftError if the command fails */
export async function askNode(
  url: string,
  options: ClientOptions & { readonly secret: readonly string[] },
  request: SchedulesRequest,
): Promise<unknown> {
  const address = readAddress(url.replace(/\/raft\/ui\/*$/, '/raft'));
  const ip = await fetchId(address, options);
  const { auth } = settingsOf({ secret: options.secret });
  const client = new HttpClient({ ...httpOptions(address, options), path: address.path, auth });
  const reply = await withTimeout(address, options, (signal) => client.request(ip, request, signal))
    .catch((error: RaftError) => {
      if (error.code !== 'UNAUTHORIZED') throw lostReply(error, request);
      throw withAdvice(
        error,
        `the secret is wrong, or ${ip} has none, in which case it refuses this command`,
      );
    })
    .finally(() => client.close());
  const error = errorIn(reply);
  if (error === null) return reply;
  throw isReplayRejection(error) ? lostReply(error, request) : error;
}

/** Returns the id of the node or host, which the signature must cover. */
async function fetchId(address: Address, options: ClientOptions): Promise<string> {
  try {
    const state = await fetchState(address, options);
    // A node that is finishing a run rejects the request, but names itself, so that the run can be canceled.
    const { code, ip } = Object(state);
    return replyFields(code === 'NOT_RUNNING' && ip !== undefined ? { ip } : state).ip('ip');
  } catch (error) {
    if ((error as RaftError).code !== 'BAD_REPLY') throw error;
    throw withAdvice(
      error as RaftError,
      'if this is the URL of a dashboard, set RAFTBEAT_UI_TOKEN or pass --token-file or --header',
    );
  }
}
