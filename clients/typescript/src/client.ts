// client.ts - the operations of the task API, and which of them may be repeated.
import { Aborter, follow, sleep } from "./abort.js";
import { readClock } from "./clock.js";
import { NoSuchObjectError, PurgedError } from "./errors.js";
import { type Call, isStream, toError, Transport } from "./transport.js";
import type * as api from "./types.js";

const OPEN = ["WAITING", "PENDING", "RUNNING", "SUBMITTED"];
// Below the usual idle timeout of a proxy.
const WAIT_S = 25;
// The pause between two reads of a watched job. With `wait`, the gateway would read it twice.
const WATCH_S = 1;
// How many of a job's outputs are read at once.
const READERS = 16;
const FILE_HEADERS = [
  "accept-ranges",
  "content-disposition",
  "content-length",
  "content-range",
  "content-type",
  "etag",
  "x-content-type-options",
];

type Reading = Pick<Call, "repeat" | "signal">;

/** The task that has made this step's result: its own or its fallback's. Undefined if neither has succeeded. */
export function successfulTask<T extends api.TaskSummary>(job: { tasks: T[] }, step: string): T | undefined {
  return job.tasks.find((task) => task.status === "SUCCEEDED" && (task.step === step || task.fallback_for === step));
}

export class Payonce {
  readonly #transport: Transport;

  constructor(options: api.ClientOptions) {
    this.#transport = new Transport(options);
  }

  /** Stores a file, and returns the `from` of a reference to it. */
  async upload(source: api.UploadSource, { customer, name, type, signal }: api.UploadOptions = {}): Promise<string> {
    const isData = source instanceof Blob || source instanceof ArrayBuffer || ArrayBuffer.isView(source);
    // fetch() would send a path or any other value as text.
    if (!isData && !isStream(source) && typeof source !== "function") {
      throw new TypeError("upload() takes a Blob, bytes, a stream, or a function that opens one");
    }
    const attachment = await this.#transport.json<{ from: string }>({
      method: "POST",
      path: "/attachments",
      repeat: isStream(source) ? "never" : "limited",
      query: { customer, name },
      headers: type ? { "content-type": type } : {},
      upload: source,
      signal,
    });
    return attachment.from;
  }

  /** With a job's key, the cost is what that edit of the job would buy. */
  async estimate(order: api.NewTask | api.NewJob, { key, signal }: api.EstimateOptions = {}): Promise<api.Estimate> {
    const json = { ...order, dedupe_key: key };
    return this.#transport.json({ method: "POST", path: "/estimate", repeat: "limited", json, signal });
  }

  /** Orders a task once, however often it is called with this key. */
  async createTask(key: string, task: api.NewTask, { signal }: api.CallOptions = {}): Promise<api.TaskSummary> {
    const json = withKey(key, task);
    return this.#transport.json({ method: "POST", path: "/tasks", repeat: "limited", json, signal });
  }

  async getTask(id: number, { signal }: api.CallOptions = {}): Promise<api.Task> {
    return this.#getTask(id, { repeat: "limited", signal });
  }

  /** Returns when the task has ended or is parked, however long the gateway is away. */
  async waitForTask(id: number, { signal }: api.CallOptions = {}): Promise<api.Task> {
    const task = await this.#wait<api.Task>(`/tasks/${segment(id)}`, signal);
    return this.#withWholeOutput(task, { repeat: "forever", signal });
  }

  /** Yields the client's tasks, newest first, and reads further pages as needed. */
  async *listTasks({ status, kind, job_id, signal }: api.ListOptions = {}): AsyncGenerator<api.TaskSummary> {
    let before: number | undefined;
    for (;;) {
      const query = { status, kind, job_id, before };
      const call: Call = { method: "GET", path: "/tasks", repeat: "limited", query, signal };
      const page = await this.#transport.json<{ tasks: api.TaskSummary[]; next: string | null }>(call);
      yield* page.tasks;
      if (page.next === null) return;
      before = page.tasks.at(-1)?.id;
    }
  }

  async cancelTask(id: number, { signal }: api.CallOptions = {}): Promise<api.Cancellation> {
    return this.#change({ path: `/tasks/${segment(id)}/cancel`, signal });
  }

  /** Buys a failed or canceled task again. Each call for this id returns the same new task. */
  async retryTask(id: number, { signal }: api.CallOptions = {}): Promise<api.TaskSummary> {
    return this.#change({ path: `/tasks/${segment(id)}/retry`, signal });
  }

  /** Decides about a parked task, if the client has `may_decide`. A repeat decides nothing twice. */
  async resolveTask(id: number, decision: api.Decision, { signal }: api.CallOptions = {}): Promise<api.TaskSummary> {
    const path = `/tasks/${segment(id)}/resolve`;
    return this.#transport.json({ method: "POST", path, repeat: "limited", json: { ...decision }, signal });
  }

  /** Orders a job once. Other steps under the same key are an edit, which buys what has changed. */
  async createJob(key: string, job: api.NewJob, { traceparent, signal }: api.JobOptions = {}): Promise<api.Job> {
    const json = withKey(key, job);
    return this.#change({ path: "/jobs", json, headers: traceparent ? { traceparent } : {}, signal });
  }

  /** Reads a job's state in one request, without its outputs. */
  async getJob(id: number, { signal }: api.CallOptions = {}): Promise<api.Job> {
    return this.#transport.json({ method: "GET", path: `/jobs/${segment(id)}`, repeat: "limited", signal });
  }

  /** Reads a job with the outputs that it has now. */
  async getJobResult(id: number, { signal }: api.CallOptions = {}): Promise<api.JobResult> {
    return this.#withOutputs(await this.getJob(id, { signal }), { repeat: "limited", signal });
  }

  /** Returns when the job has ended or waits only for a parked task, however long the gateway is away. */
  async waitForJob(id: number, { signal }: api.CallOptions = {}): Promise<api.JobResult> {
    for (;;) {
      const job = await this.#wait<api.Job>(`/jobs/${segment(id)}`, signal);
      const result = await this.#withOutputs(job, { repeat: "forever", signal });
      if (!hasReopened(job, result)) return result;
    }
  }

  /** Yields the job at first and at each change, until it has ended or is parked. It lasts like a wait. */
  async *watchJob(id: number, { signal }: api.CallOptions = {}): AsyncGenerator<api.Job> {
    const call: Call = { method: "GET", path: `/jobs/${segment(id)}`, repeat: "forever", signal };
    let shown: string | undefined;
    for (;;) {
      const job = await this.#transport.json<api.Job>(call);
      const isOpen = OPEN.includes(job.status);
      const state = stateOf(job);
      if (state !== shown) yield job;
      if (!isOpen) return;
      shown = state;
      await sleep(1000 * WATCH_S, signal);
    }
  }

  async cancelJob(id: number, { signal }: api.CallOptions = {}): Promise<api.Job> {
    return this.#change({ path: `/jobs/${segment(id)}/cancel`, signal });
  }

  /** Buys the failed and canceled steps again, at each call. After an `UnavailableError`, read the job first. */
  async retryJob(id: number, { signal }: api.CallOptions = {}): Promise<api.Job> {
    const headers = { "idempotency-key": crypto.randomUUID() };
    return this.#change({ path: `/jobs/${segment(id)}/retry`, headers, signal });
  }

  /** Returns a task's file as a response whose body is still to be read, or canceled. */
  async download(taskId: number, options: api.FileOptions = {}): Promise<Response> {
    const response = await this.#openFile(taskId, options);
    if (!response.ok) throw toError(response, await response.text());
    return response;
  }

  /** Returns the response for a browser. It is 404 for another customer's file, as for a missing one. */
  async serveFile(customer: string, taskId: number, options: api.FileOptions = {}): Promise<Response> {
    try {
      const path = `/tasks/${segment(taskId)}`;
      const call: Call = { method: "GET", path, repeat: "limited", signal: options.signal };
      const task = await this.#transport.json<api.TaskSummary>(call);
      if (!customer || task.customer !== customer) return new Response(null, { status: 404 });
      return await this.#openFile(taskId, options);
    } catch (error) {
      if (!(error instanceof NoSuchObjectError || error instanceof PurgedError)) throw error;
      return new Response(null, { status: 404 });
    }
  }

  /** Reads a customer's limits, and what each has left. With a month, it also reads their spending. */
  async getCustomer(name: string, { month, signal }: api.CustomerOptions = {}): Promise<api.Customer> {
    const path = `/customers/${segment(name)}`;
    return this.#transport.json({ method: "GET", path, repeat: "limited", query: { month }, signal });
  }

  /** Sets a customer's limit, up to the client's `max_limit`. It is sent once, since a repeat can undo a newer limit. */
  async setCustomerLimit(name: string, limit: api.NewLimit, { signal }: api.CallOptions = {}): Promise<api.Customer> {
    const path = `/customers/${segment(name)}/limit`;
    return this.#transport.json({ method: "PUT", path, repeat: "never", json: { ...limit }, signal });
  }

  /** Cancels and erases this client's tasks and uploads of a customer. */
  async deleteCustomer(name: string, { signal }: api.CallOptions = {}): Promise<api.Erasure> {
    return this.#transport.json({ method: "DELETE", path: `/customers/${segment(name)}`, repeat: "limited", signal });
  }

  /** Every attempt says when the call began, so the gateway can refuse one that a later call has overtaken. */
  #change<T>(call: Omit<Call, "method" | "repeat">): Promise<T> {
    const headers = { ...call.headers, "x-payonce-began-at": readClock() };
    return this.#transport.json({ ...call, method: "POST", repeat: "limited", headers });
  }

  async #wait<T extends { status: string }>(path: string, signal?: AbortSignal): Promise<T> {
    const call: Call = { method: "GET", path, repeat: "forever", query: { wait: WAIT_S }, signal };
    for (;;) {
      const current = await this.#transport.json<T>(call);
      if (!OPEN.includes(current.status)) return current;
    }
  }

  async #getTask(id: number, reading: Reading): Promise<api.Task> {
    const task = await this.#transport.json<api.Task>({ method: "GET", path: `/tasks/${segment(id)}`, ...reading });
    return this.#withWholeOutput(task, reading);
  }

  /** In place of a response above 1 MiB, the API gives the URL of a file. */
  async #withWholeOutput(task: api.Task, reading: Reading): Promise<api.Task> {
    const index = task.files.findIndex((file) => file.url === task.output && file.type === "application/json");
    if (index < 0) return task;
    const output = await this.#transport.json({ method: "GET", path: `/tasks/${task.id}/files/${index}`, ...reading });
    return { ...task, output };
  }

  async #withOutputs(job: api.Job, reading: Reading): Promise<api.JobResult> {
    const tasks = await this.#getTasks(job.tasks, reading);
    // A step may be named "constructor" or "__proto__".
    const steps: api.JobResult["steps"] = Object.create(null);
    for (const task of tasks) {
      if (task.step !== null) steps[task.step] = task;
    }
    return { ...job, tasks, steps };
  }

  /** Reads them side by side, and keeps their order. The first error ends the other requests. */
  async #getTasks(summaries: api.TaskSummary[], { repeat, signal }: Reading): Promise<api.Task[]> {
    const controller = new Aborter();
    const unfollow = follow(signal, controller);
    const tasks: api.Task[] = [];
    // The readers share this iterator.
    const unread = summaries.entries();
    const readTasks = async () => {
      for (const [index, { id }] of unread) {
        tasks[index] = await this.#getTask(id, { repeat, signal: controller.signal });
      }
    };
    try {
      await Promise.all(Array.from({ length: READERS }, readTasks));
      return tasks;
    } finally {
      unfollow();
      controller.abort();
    }
  }

  async #openFile(taskId: number, { index = 0, range, signal }: api.FileOptions): Promise<Response> {
    // If a proxy compressed the file, its length and range would not fit the decoded bytes.
    const headers: Record<string, string> = { "accept-encoding": "identity" };
    // HTTP lets a server ignore an invalid range.
    if (range && /^[ -~]+$/.test(range)) headers.range = range;
    const path = `/tasks/${segment(taskId)}/files/${segment(index)}`;
    return this.#transport.send({ method: "GET", path, repeat: "limited", headers, signal }, async (response) => {
      const kept = [...response.headers].filter(([name]) => FILE_HEADERS.includes(name));
      return new Response(response.body, { status: response.status, headers: kept });
    });
  }
}

/** A countdown alone is not a change. */
function stateOf(job: api.Job): string {
  const tasks = job.tasks.map((task) => ({ ...task, left_s: null }));
  return JSON.stringify({ ...job, tasks });
}

/** Whether a restore or an operator has reopened a task while the outputs were read. */
function hasReopened(job: api.Job, result: api.JobResult): boolean {
  return job.tasks.some((before, index) => !OPEN.includes(before.status) && OPEN.includes(result.tasks[index].status));
}

/** The key goes into the body, since a header cannot carry every text. The copy keeps all attempts identical. */
function withKey(key: string, order: object): object {
  if (typeof key !== "string" || key.trim() === "") {
    throw new TypeError("An order needs a key, such as the id of your own record of it");
  }
  return JSON.parse(JSON.stringify({ ...order, dedupe_key: key }));
}

function segment(value: string | number): string {
  // fetch() resolves "." and "..", even if they are percent-encoded.
  if (value === undefined || value === null || /^\.{0,2}$/.test(String(value))) {
    throw new TypeError(`${JSON.stringify(value)} cannot be a name or an id in a URL`);
  }
  return encodeURIComponent(value);
}
