// The console's only way to the hub: the public admin API.
import { base, storageKey } from "./base";
import { sentence } from "./format";
import { Store } from "./store";
import type { Job, Page } from "./types";
import { takeWarnings, warn, warnings } from "./warnings";

export class APIError extends Error {
  /** status is 0 if the hub did not answer. */
  constructor(readonly status: number, message: string) {
    super(message);
  }
}

export const hasStatus = (error: unknown, ...statuses: number[]) => error instanceof APIError && statuses.includes(error.status);

export const messageOf = (error: unknown) => sentence(error instanceof Error ? error.message : String(error));

const csrfKey = storageKey("csrf");

/** The page's half of the session, which all tabs share. The other half is a cookie that scripts cannot read. */
export const csrfToken = new Store(localStorage.getItem(csrfKey));
addEventListener("storage", () => csrfToken.set(localStorage.getItem(csrfKey)));

export function setCSRFToken(token: string | null) {
  if (token) localStorage.setItem(csrfKey, token);
  else localStorage.removeItem(csrfKey);
  warnings.set([]); // they were for the earlier user
  csrfToken.set(token);
}

/** Why the last session has ended, unless the user signed out. */
export const sessionEnded = new Store("");

export function endSession(reason: string) {
  sessionEnded.set(reason);
  setCSRFToken(null);
}

export type Query = Record<string, string | number | boolean | undefined>;

/** Encodes the parameters that are set. */
export function queryString(query: Query = {}): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== "" && value !== false);
  return given.length ? "?" + new URLSearchParams(given.map(([name, value]) => [name, String(value)])).toString() : "";
}

/** A template tag that escapes the names in a path. */
export function at(parts: TemplateStringsArray, ...names: (string | number)[]): string {
  for (const name of names) {
    if (/^\.{0,2}$/.test(String(name))) throw new Error(`"${name}" is not a valid name.`); // it would be another resource's path
  }
  return String.raw(parts, ...names.map(encodeURIComponent));
}

export const urlOf = (path: string, query?: Query) => `${base.href}api/v1${path}${queryString(query)}`;

export const noAnswer = () => new APIError(0, "The hub does not answer. Check that it runs, and that this machine can reach it.");

/** Returns the error of a failed request that was made with token, and ends the session if the hub has. */
export function failureOf(path: string, token: string | null, status: number, body: string): APIError {
  if (status === 401 && path !== "/browser-sessions" && token && token === csrfToken.value) {
    endSession("Your session has ended. Sign in again.");
  }
  let message: string | undefined;
  try {
    ({ message } = JSON.parse(body) as { message?: string });
  } catch {
    // A proxy has answered.
  }
  if (message === undefined && status >= 502 && status <= 504) return noAnswer();
  return new APIError(status, message ?? `A proxy before the hub answered with status ${status}.`);
}

/** Returns the response of a request that has succeeded. */
async function send(method: string, path: string, query?: Query, body?: object, signal?: AbortSignal): Promise<Response> {
  const token = csrfToken.value;
  const response = await fetch(urlOf(path, query), {
    method,
    headers: { "Spokefs-CSRF": token ?? "", ...(body && { "Content-Type": "application/json" }) },
    body: body && JSON.stringify(body),
    signal,
  }).catch(() => {
    throw noAnswer();
  });
  takeWarnings((name) => response.headers.get(name));
  if (response.ok) return response;
  throw failureOf(path, token, response.status, await response.text().catch(() => ""));
}

async function request<T>(method: string, path: string, query?: Query, body?: object): Promise<T> {
  const response = await send(method, path, query, body, method === "GET" ? AbortSignal.timeout(60_000) : undefined);
  return (response.status === 204 ? undefined : withEmptyLists(await response.json())) as T;
}

/** Fetches an answer that may be large. It fails if the hub breaks it off. */
export const getBlob = async (path: string, query?: Query) => (await send("GET", path, query)).blob();

export const get = <T>(path: string, query?: Query) => request<T>("GET", path, query);
export const put = <T>(path: string, body?: object, query?: Query) => request<T>("PUT", path, query, body);
export const post = <T>(path: string, body?: object, query?: Query) => request<T>("POST", path, query, body);
export const remove = (path: string, query?: Query, signal?: AbortSignal) => send("DELETE", path, query, undefined, signal);

/** Changes some fields of a resource. A PUT replaces all of them, so it starts from the present ones. */
export const update = async <T extends object>(path: string, fields: Partial<T>) => put<T>(path, { ...(await get<T>(path)), ...fields });

/** Fetches every page of a collection. */
export async function list<T>(path: string, query?: Query): Promise<T[]> {
  const all: T[] = [];
  for (let after: string | undefined; ; ) {
    const page: Page<T> = await get(path, { ...query, limit: 1000, after });
    all.push(...page.items);
    if (!(after = page.next)) return all;
  }
}

export async function exists(path: string, query?: Query): Promise<boolean> {
  try {
    await get(path, query);
    return true;
  } catch (error) {
    if (hasStatus(error, 404)) return false;
    throw error;
  }
}

/** Throws if a resource exists, because the PUT that creates it would replace it. */
export async function checkUnused(path: string, what: string) {
  if (await exists(path)) throw new Error(`${what} exists already. Choose another name.`);
}

/** Waits until a job has ended, and throws if it has failed. */
export async function finished(job: Job) {
  while (job.state === "running") {
    await new Promise((resolve) => setTimeout(resolve, 300));
    job = await get<Job>(at`/jobs/${job.id}`);
  }
  warn(job.warnings ?? []);
  if (job.error) throw new Error(job.error.message);
}

/** Go sends null for an empty list, and for nothing else. The details of an audit entry stay as they were recorded. */
function withEmptyLists(value: unknown): unknown {
  if (value === null) return [];
  if (Array.isArray(value)) return value.map(withEmptyLists);
  if (typeof value !== "object") return value;
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, key === "details" ? field : withEmptyLists(field)]));
}
