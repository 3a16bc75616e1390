// films.ts - all of the studio's SQL.  doc/reference/SQL.md is the reference.
import { Pool, type PoolClient } from "pg";

export type Wish = { scene: string; words: string; mock?: object };
export type Offer = { cost: number | null; left: number | null; fits: boolean; warnings: string[] };
export type Step = { id: number; step: string; status: string; progress: number | null; note: string | null };
export type Parked = {
  id: number; attempt: number; step: string; explanation: string; at_risk: number | null;
  can_recheck: boolean; is_rechecking: boolean; wait_until: string | null; unwanted: string | null;
};
export type Steps = Record<string, { kind: string; input?: object; after?: string[]; try?: number }>;
export type Film = {
  id: string; scene: string; status: string; steps: Step[]; parked: Parked[];
  job: { steps: Steps } | null; prices: Record<string, number | null>;
  spent: number; estimated: number; reserved: number; at_risk: number; charged: number;
};
export class Refusal extends Error {}

export const pool = new Pool({ connectionString: process.env.DATABASE_URL });
pool.on("error", (error) => console.error(`database: ${error.message}`));

// A step that refers to another's result waits for it.
export function jobOf({ scene, words, mock }: Wish): { steps: Steps } {
  return { steps: {
    still: { kind: "image", input: { prompt: scene } },
    clip: { kind: "clip", input: { prompt: scene, image_url: { from: "still", as: "url" }, mock } },
    voice: { kind: "speech", input: { text: words } },
    film: { kind: "render", after: ["still", "clip", "voice"] },
  } };
}

// The paid steps that are bought when one is made again: itself, and those that use its result.
export const remade: Record<string, string[]> = { still: ["still", "clip"], clip: ["clip"], voice: ["voice"] };

// A step is worth making again only if the film can then be finished.
export const canRemake = (step: string, status: string, done: string[]): boolean =>
  status !== "RUNNING" && Object.keys(remade).every((name) => remade[step].includes(name) || done.includes(name));

// A new customer may spend $20 a month.
export async function signUp(customer: string): Promise<void> {
  await pool.query(`WITH new AS (INSERT INTO customer VALUES ($1) ON CONFLICT (name) DO NOTHING RETURNING name)
    SELECT payonce.set_customer_limit(name, 20) FROM new`, [customer]);
}

// A budget counts a step once it is sent, so the steps that still wait are subtracted here.
// With the key of an earlier order, only the steps that have changed are priced.
export async function offer(customer: string, steps: Steps, db: Pool | PoolClient = pool,
    key: string | null = null): Promise<Offer> {
  const { rows } = await db.query<Offer>(`
    SELECT cost::float, (budget - promised)::float AS "left", warnings,
           cost IS NOT NULL AND coalesce(cost <= budget - promised, true) AS fits
      FROM payonce.estimate_job($2, $3) a,
           (SELECT min("left") AS budget FROM payonce.budget_status WHERE customer = $1) b,
           (SELECT coalesce(sum(e.cost), 0) AS promised
              FROM film f JOIN payonce.generation_task t USING (job_id), payonce.estimate(t.kind, t.input) e
             WHERE f.customer = $1 AND t.status IN ('WAITING', 'PENDING')) c`, [customer, { steps }, key]);
  return rows[0];
}

// The customer's row is locked, so that two orders cannot both use the same rest of the budget.
async function transaction(customer: string, work: (db: PoolClient) => Promise<void>): Promise<void> {
  const db = await pool.connect();
  db.on("error", () => {});   // the next query reports it
  try {
    await db.query("BEGIN");
    await db.query("SELECT FROM customer WHERE name = $1 FOR UPDATE", [customer]);
    await work(db);
    await db.query("COMMIT");
  } finally {
    db.release(true);         // closing the connection rolls back after an error
  }
}

// The film's row and its four tasks are committed together, or not at all.  The id comes with
// the form, so a second click orders nothing.
export const order = (customer: string, id: string, wish: Wish): Promise<void> => transaction(customer, async (db) => {
  if ((await db.query("SELECT FROM film WHERE id = $1", [id])).rowCount !== 0) return;
  if (!(await offer(customer, jobOf(wish).steps, db)).fits)
    throw new Refusal("This film does not fit your budget.");
  await db.query(`INSERT INTO film (id, customer, scene, job, job_id)
    VALUES ($1, $2, $3, $4, payonce.enqueue_job($4, dedupe_key => $5, customer => $2))`,
    [id, customer, wish.scene, jobOf(wish), `film ${id}`]);
});

// Under the same key, the job buys only the step with another "try", and those that depend on it.
// The form has the number of the next try, so a second click orders nothing.
export const again = (customer: string, id: string, step: string, next: number): Promise<void> =>
  transaction(customer, async (db) => {
    const { rows: [film] } = await db.query<{ job: { steps: Steps }; status: string; done: string[] }>(`
      SELECT job, payonce.job_status(job_id) AS status,
             ARRAY(SELECT name FROM payonce.job_task WHERE job_id = f.job_id AND status = 'SUCCEEDED') AS done
        FROM film f WHERE customer = $1 AND id = $2 AND job IS NOT NULL`, [customer, id]);
    if (!film || !Object.keys(remade).includes(step)) throw new Refusal("There is no such step.");
    const { steps } = film.job;
    if (next !== (steps[step].try ?? 1) + 1) return;
    if (!canRemake(step, film.status, film.done)) throw new Refusal("The film's other steps are not done.");
    steps[step].try = next;
    // In a sandbox, only the first clip loses its response.
    if (remade[step].includes("clip")) steps.clip.input = { ...steps.clip.input, mock: undefined };
    const { fits, warnings } = await offer(customer, steps, db, `film ${id}`);
    if (warnings.length > 0) throw new Refusal("The film's other steps are no longer available.");
    if (!fits) throw new Refusal("This step does not fit your budget.");
    await db.query("UPDATE film SET job = $2 WHERE id = $1", [id, film.job]);
    await db.query("SELECT payonce.enqueue_job($1, dedupe_key => $2, customer => $3)", [film.job, `film ${id}`, customer]);
  });

export async function cancel(customer: string, id: string): Promise<void> {
  await pool.query("SELECT payonce.cancel_job(job_id) FROM film WHERE customer = $1 AND id = $2", [customer, id]);
}

// A delivered step costs its bill, or its estimate until there is one.  A canceled step costs only its bill.
export async function charge(customer: string): Promise<void> {
  await pool.query(`INSERT INTO charge (task_id, attempt, film_id, amount)
    SELECT a.task_id, a.attempt, f.id, CASE a.status WHEN 'SUCCEEDED' THEN a.spent ELSE a.spent - a.estimated END
      FROM film f JOIN payonce.attempt_amounts a USING (job_id)
     WHERE f.customer = $1 AND a.status IN ('SUCCEEDED', 'CANCELED') AND a.spent IS NOT NULL
     ORDER BY a.task_id, a.attempt
        ON CONFLICT (task_id, attempt) DO UPDATE SET amount = excluded.amount WHERE charge.amount <> excluded.amount`, [customer]);
}

export async function list(customer: string): Promise<Film[]> {
  const { rows } = await pool.query<Film>(`
    SELECT f.id, f.scene, f.job, payonce.job_status(f.job_id) AS status, money.*,
      (SELECT coalesce(sum(amount), 0)::float FROM charge WHERE film_id = f.id) AS charged,
      (SELECT json_object_agg(s.key, CASE WHEN e.warnings = '{}' THEN e.cost END)
         FROM jsonb_each(f.job->'steps') s, to_jsonb(coalesce((s.value->'try')::int, 1) + 1) next,
              payonce.estimate_job(jsonb_set(f.job, ARRAY['steps', s.key, 'try'], next), 'film ' || f.id) e) AS prices,
      (SELECT coalesce(json_agg(s), '[]') FROM (
        SELECT t.id, t.step, t.status, t.progress, coalesce(t.progress_note, t.detail, k.held_detail) AS note
          FROM payonce.job_task j JOIN payonce.generation_task t ON t.id = j.task_id
          LEFT JOIN payonce.kind_status k ON k.kind = t.kind AND t.status = 'PENDING'
         WHERE j.job_id = f.job_id ORDER BY t.id) s) AS steps,
      (SELECT coalesce(json_agg(p), '[]') FROM (
        SELECT id, attempt, step, explanation, at_risk, unwanted, can_recheck, payonce.is_rechecking(id),
               CASE WHEN requeue_at > now() THEN to_char(requeue_at, 'HH24:MI:SS TZ') END AS wait_until
          FROM payonce.parked WHERE job_id = f.job_id ORDER BY id) p) AS parked
      FROM film f, LATERAL (
        SELECT coalesce(sum(spent), 0)::float AS spent, coalesce(sum(estimated), 0)::float AS estimated,
               coalesce(sum(reserved), 0)::float AS reserved, coalesce(sum(at_risk), 0)::float AS at_risk
          FROM payonce.attempt_amounts WHERE job_id = f.job_id) money
     WHERE f.customer = $1 ORDER BY f.ordered_at DESC LIMIT 20`, [customer]);
  return rows;
}

// The role payonce_decider covers all customers, so the query checks the owner.  It leaves out a step
// that was canceled or replaced.  Given the attempt that the page showed, resolve() buys only once.
export async function decide(customer: string, task: string, attempt: string, action: string,
    actor: string): Promise<void> {
  const parked = "FROM payonce.parked WHERE customer = $1 AND id = $2 AND unwanted IS NULL";
  if (action === "recheck")
    await pool.query(`SELECT payonce.request_rechecks(ARRAY[id]) ${parked}`, [customer, task]);
  else if (action === "requeue" || action === "failed")
    await pool.query(`SELECT payonce.resolve(id, $4, $5, 'decided in the studio', attempt => $3) ${parked}`,
      [customer, task, attempt, action, actor]);
  else
    throw new Refusal("There is no such decision.");
}

// job_task has only the job's present tasks, and so not the film from before a step was made again.
export async function fileOf(customer: string, id: string): Promise<string | undefined> {
  const { rows } = await pool.query<{ path: string }>(`
    SELECT t.result #>> '{artifacts,0,path}' AS path
      FROM film f JOIN payonce.job_task j USING (job_id) JOIN payonce.generation_task t ON t.id = j.task_id
     WHERE f.customer = $1 AND f.id = $2 AND t.step = 'film' AND t.status = 'SUCCEEDED'`, [customer, id]);
  return rows[0]?.path;
}
