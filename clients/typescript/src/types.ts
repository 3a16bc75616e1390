// types.ts - the schemas of doc/openapi.json, and the client's options.
// tests/application/t_client_types.py compares the two.

export type TaskStatus =
  | "WAITING"
  | "PENDING"
  | "RUNNING"
  | "SUBMITTED"
  | "SUCCEEDED"
  | "FAILED"
  | "CANCELED"
  | "OUTCOME_UNKNOWN";

export interface TaskFile {
  /** It needs the client's key, and may name `public_url`. Use `download()` or `serveFile()`. */
  url: string;
  type: string | null;
  bytes: number | null;
  sha256: string | null;
  name: string | null;
  /** Its unsigned address in the object store. */
  store_url: string | null;
  /** A safety filter has replaced this picture. */
  blacked_out: boolean;
}

/** A task without its result, as in a job or a list. */
export interface TaskSummary {
  id: number;
  url: string;
  kind: string;
  /** The vendor. Null for a local program, and for a task that is no step until a host claims it. */
  provider: string | null;
  model: string | null;
  /** `OUTCOME_UNKNOWN` means parked: it may have been billed, and waits for a person. */
  status: TaskStatus;
  reason: string | null;
  detail: string | null;
  customer: string | null;
  job_id: number | null;
  step: string | null;
  /** The step in whose place this one runs. */
  fallback_for: string | null;
  /** The task of the fallback that has taken this step's place. `reason` and `detail` say why. */
  fell_back_to: number | null;
  /** A decision names the attempt that its author has seen. */
  attempt: number;
  /** Why it is parked, has failed or was canceled, as a code such as `lost` or `moderated`. */
  cause: string | null;
  /** Why an expired step was not sent: outage, rate_limit, hold, limit, customer_limit or backlog. */
  expiry_cause: string | null;
  /** From when `resolveTask` can requeue it. Null if it cannot, or if the time is not known yet. */
  requeue_at: string | null;
  progress: number | null;
  progress_note: string | null;
  left_s: number | null;
  explanation: string | null;
  retried_as: number | null;
  cost_estimated: number | null;
  cost_actual: number | null;
  currency: string | null;
  created_at: string;
  finished_at: string | null;
  files: TaskFile[];
}

/** A text model's answer, whatever its vendor. */
export interface Answer {
  /** The text without the model's thoughts. */
  text: string | null;
  /** "truncated", "refused" or null. */
  fault: string | null;
}

export interface Task extends TaskSummary {
  /** The provider's response, or null if there is none. */
  output: unknown;
  /** Null unless a text model has given a result. */
  answer: Answer | null;
  /** The provider's refusal, or null. */
  error: unknown;
}

export interface Cancellation extends TaskSummary {
  cancel: "canceled" | "requested" | "too_late" | "ended";
}

export interface Job {
  id: number;
  url: string;
  status: "RUNNING" | "SUCCEEDED" | "FAILED" | "CANCELED" | "OUTCOME_UNKNOWN";
  warnings?: string[];
  /** The amounts include replaced steps. They are null if the tasks have several currencies. */
  spent: number | null;
  /** The part of `spent` that has no bill. */
  estimated: number | null;
  /** What lost responses may have cost. */
  at_risk: number | null;
  currency: string | null;
  tasks: TaskSummary[];
}

/** A job with each task's output. */
export interface JobResult extends Job {
  tasks: Task[];
  /** The same tasks, by the names of their steps. */
  steps: Record<string, Task>;
}

// Orders are aliases, because an interface does not fit the type of an ORM's JSON column.
export type NewTask = {
  kind: string;
  input: Record<string, unknown>;
  model?: string | null;
  priority?: number | null;
  run_at?: string | null;
  job_id?: number | null;
  after?: number[] | null;
  customer?: string | null;
};

export type Step = {
  kind: string;
  /** Any value in it may be a `Reference`. */
  input?: Record<string, unknown>;
  model?: string | null;
  priority?: number;
  after?: string[];
  /** Under the same key, another value buys this step and its dependents again. */
  try?: unknown;
  /** Attempts in all, 1 to 5. Only a failure that is known to have cost nothing is tried again. */
  attempts?: number;
  /** If it fails, its dependents go on without it, and the job can still succeed. Its task is `FAILED`. */
  optional?: boolean;
  /** If it is still unsent this many seconds after it became ready, it fails as `expired`, at no cost. */
  start_within?: number;
  /** It runs in place of that step, if that one was not sent or is known to have cost nothing. */
  fallback_for?: string;
};

export type NewJob = {
  steps: Record<string, Step>;
  customer?: string | null;
};

export type Reference = {
  /** A step's name, or what `upload()` has returned. */
  from: string;
  as: "url" | "file" | "base64" | "upload" | "answer" | "text" | "value" | "auto";
  index?: number;
  at?: string;
};

export interface Estimate {
  cost: number | null;
  currency: string | null;
  based_on: string | null;
  warnings?: string[];
}

export interface Limit {
  name: string;
  period: "day" | "month" | "ever";
  currency: string;
  limit: number;
  /** The limit less what is spent or reserved. It may be negative. */
  left: number;
  /** When the period ends. */
  turns_at: string | null;
}

/** None of the four amounts includes another. */
export interface Spending {
  kind: string;
  currency: string;
  /** What vendors have billed, or an operator has entered. */
  billed: number;
  /** For requests that have ended without a bill, including those that were given up. */
  estimated: number;
  /** For requests in flight. */
  reserved: number;
  /** What lost responses may have cost. */
  at_risk: number;
  attempts: number;
  /** The attempts that are in no amount, because their price is unknown. */
  unpriced: number;
}

export interface Customer {
  customer: string;
  limits: Limit[];
  /** Only with a month. */
  spending?: Spending[];
}

export type Decision = {
  /** `requeue` may pay a second time; `failed` gives the task up. */
  action: "requeue" | "failed";
  attempt: number;
  /** Who decides. */
  actor: string;
};

export type NewLimit = {
  amount: number;
  /** Which of several budgets for each customer it replaces. */
  budget?: string;
};

export interface RemainingTask {
  task_id: number;
  reason: "scheduled" | "parked" | "new" | "sql_order" | "batch";
  detail: string;
}

export interface Erasure {
  customer: string;
  remaining: RemainingTask[];
  held_attachments: string[];
}

export interface TaskEventData {
  id: number;
  kind: string;
  model: string | null;
  status: "SUCCEEDED" | "FAILED" | "CANCELED" | "OUTCOME_UNKNOWN";
  reason: string | null;
  customer: string | null;
  job_id: number | null;
  step: string | null;
  dedupe_key: string | null;
  idempotency_key: string | null;
  blacked_out: boolean;
  cost_actual: number | null;
  currency: string | null;
}

export interface TaskEvent {
  type: "task.succeeded" | "task.failed" | "task.canceled" | "task.parked";
  timestamp: string;
  data: TaskEventData;
}

export interface JobEventData {
  id: number;
  customer: string | null;
  dedupe_key: string | null;
  idempotency_key: string | null;
  status: "SUCCEEDED" | "FAILED" | "CANCELED";
  succeeded: number;
  failed: number;
  canceled: number;
  blacked_out: number;
}

export interface JobEvent {
  type: "job.ended";
  timestamp: string;
  data: JobEventData;
}

export interface KindEventData {
  kind: string;
  reason: string;
  detail: string | null;
}

export interface KindEvent {
  type: "kind.held";
  timestamp: string;
  data: KindEventData;
}

export interface BudgetEventData {
  budget: string;
  customer: string | null;
  step: "soft" | "80 %" | "100 %";
}

export interface BudgetEvent {
  type: "budget.threshold";
  timestamp: string;
  data: BudgetEventData;
}

export type WebhookEvent = TaskEvent | JobEvent | KindEvent | BudgetEvent;

export interface ClientOptions {
  /** The gateway's address, such as `http://127.0.0.1:8790`. */
  url: string;
  /** What `payonce gateway --add` has printed. */
  key: string;
  /** A response that takes longer counts as lost. The default is a minute. */
  timeoutMs?: number;
  /** How long a request is repeated after its first failure. The default is a minute. */
  retryForMs?: number;
}

export interface CallOptions {
  /** Ends the call with the signal's reason. It does not cancel a task. */
  signal?: AbortSignal;
}

export interface JobOptions extends CallOptions {
  /** W3C Trace Context. That of the first order is the parent of the job's span in `payonce trace`. */
  traceparent?: string;
}

export interface EstimateOptions extends CallOptions {
  key?: string;
}

export interface CustomerOptions extends CallOptions {
  /** A month in UTC, such as `2027-01`. */
  month?: string;
}

export interface ListOptions extends CallOptions {
  status?: TaskStatus;
  kind?: string;
  job_id?: number;
}

export interface UploadOptions extends CallOptions {
  /** The customer whose erasure deletes the file. */
  customer?: string;
  name?: string;
  /** The media type. The default is a Blob's own, or else payonce detects it. */
  type?: string;
}

export interface FileOptions extends CallOptions {
  /** The position in the task's `files`. The default is 0. */
  index?: number;
  /** The value of a `Range` header. */
  range?: string | null;
}

/** Those of fetch() or of Node.js's server. */
export type WebhookHeaders = { get(name: string): string | null } | Record<string, string | string[] | undefined>;
export type WebhookBody = string | ArrayBuffer | Uint8Array;

/** A stream is sent only once. Pass a function that opens it, and the upload can be repeated. */
export type UploadSource = UploadData | (() => UploadData | Promise<UploadData>);
export type UploadData = Blob | ArrayBuffer | Uint8Array | ReadableStream<Uint8Array> | AsyncIterable<Uint8Array>;
