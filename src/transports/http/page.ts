import type { IncomingMessage, ServerResponse } from 'node:http';
import { RaftError } from '../../core/errors.ts';
import {
  asksForHtml,
  checkToken,
  type PageRequest,
  pageRequestOf,
  respond,
} from '../../observe/dashboard/respond.ts';
import { htmlResponse, PAGE_HEADERS, type PageResponse } from '../../observe/dashboard/responses.ts';
import { askLocally } from '../../runtime/operations/command.ts';
import { reportOf, viewOf } from '../../runtime/operations/report.ts';
import type { Receive } from '../../runtime/transport.ts';
import { errorReply } from '../../wire/error-reply.ts';
import type { HostMetrics, RaftMetrics } from '../../wire/metrics-reply.ts';
import type { JobsReport, SchedulesReply, SchedulesRequest } from '../../wire/schedules.ts';
import type { HttpReply } from './base-handler.ts';
import type { UiSettings } from './options.ts';

const UPDATE_MS = 500;
const MAX_VIEWERS = 32;
/** A client of the event stream is disconnected if it has more than this many unread bytes. */
const MAX_WAITING_BYTES = 262_144;

const CLIENT_NAME = 'the status page';

/** Serves the dashboard at `ui`, and a stream of the node's metrics at `events`. */
export class StatusPage {
  /** The allowed methods for each path. */
  readonly methods: Readonly<Record<string, readonly string[]>>;
  readonly #receive: Receive;
  readonly #settings: Required<UiSettings>;
  readonly #viewers = new Set<ServerResponse>();
  #timer: NodeJS.Timeout | null = null;
  #isFetching = false;

  constructor(receive: Receive, settings: UiSettings) {
    this.methods = { ui: settings.controls ? ['GET', 'HEAD', 'POST'] : ['GET', 'HEAD'], events: ['GET'] };
    this.#receive = receive;
    this.#settings = { errors: false, controls: false, ...settings };
  }

  /**
   * Answers a request to `ui`, or starts the event stream and returns null.
   *
   * @throws RaftError `BUSY`
   */
  async answer(req: IncomingMessage, res: ServerResponse, type: string): Promise<HttpReply | null> {
    const request = pageRequestOf(req);
    const response = type === 'events' ? checkToken(request, this.#settings) : await this.#respond(request);
    if (response === null) return this.#addViewer(res);
    const { status, headers, body } = response;
    if (!res.headersSent) res.setHeaders(new Headers(headers));
    return { status, type: headers['content-type'] as string, body };
  }

  async #respond(request: PageRequest): Promise<PageResponse> {
    const refusal = checkToken(request, this.#settings);
    if (refusal === null) return respond(request, { ...this.#settings, ask: (query) => this.#ask(query) });
    // The status is 401 for every client without the token, but a browser also gets the page, which asks for it.
    return asksForHtml(request) && request.header('accept')?.includes('text/html')
      ? htmlResponse(401)
      : refusal;
  }

  async #ask(request: SchedulesRequest): Promise<SchedulesReply> {
    const reply = await askLocally(this.#receive, request, {
      name: CLIENT_NAME,
      errors: this.#settings.errors,
    });
    const isRefused =
      'code' in reply ? ['UNAUTHORIZED', 'UNSUPPORTED'].includes(reply.code) : !('kind' in reply);
    if (request.action !== undefined || !isRefused) return reply;
    // An application's wrapper of `receive` has copied or rejected the request.
    const metrics = await this.#receive({ type: 'metrics' }, CLIENT_NAME);
    return 'code' in metrics
      ? metrics
      : reportOfMetrics(metrics as RaftMetrics | HostMetrics, request.schedule);
  }

  close(): void {
    this.#stopUpdates();
    for (const viewer of this.#viewers) viewer.end();
  }

  #addViewer(viewer: ServerResponse): null {
    if (this.#viewers.size >= MAX_VIEWERS)
      throw new RaftError('BUSY', `too many status page viewers (limit ${MAX_VIEWERS})`);
    viewer.writeHead(200, { ...PAGE_HEADERS, 'content-type': 'text/event-stream' }).flushHeaders();
    this.#viewers.add(viewer);
    viewer.once('close', () => {
      this.#viewers.delete(viewer);
      if (this.#viewers.size === 0) this.#stopUpdates();
    });
    this.#timer ??= setInterval(() => void this.#sendUpdate(), UPDATE_MS);
    void this.#sendUpdate();
    return null;
  }

  #stopUpdates(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
    this.#timer = null;
  }

  /**
   * Sends the node's metrics to every client of the status page. If the previous request for the metrics is
   * still pending, sends a keep-alive comment instead.
   */
  async #sendUpdate(): Promise<void> {
    if (this.#isFetching) return this.#broadcast(':\n\n');
    this.#isFetching = true;
    const metrics = await this.#receive({ type: 'metrics' }, CLIENT_NAME).catch(errorReply);
    this.#isFetching = false;
    this.#broadcast(`data: ${JSON.stringify({ now: Date.now(), metrics })}\n\n`);
  }

  #broadcast(text: string): void {
    for (const viewer of this.#viewers) {
      if (viewer.writableLength > MAX_WAITING_BYTES) viewer.destroy();
      else viewer.write(text);
    }
  }
}

/** Builds a report without attempts and errors. */
function reportOfMetrics(metrics: RaftMetrics | HostMetrics, only: string | undefined): JobsReport {
  const schedules = (metrics.schedules ?? [])
    .filter(({ name }) => only === undefined || name === only)
    .map((status) => ({
      status: () => status,
      attempts: () => [],
      fault: () => metrics.health.jobFaults.find(({ schedule }) => schedule === status.name) ?? null,
    }));
  return reportOf(viewOf('groups' in metrics ? 'host' : 'node', metrics), schedules, Date.now(), false);
}
