// The console's only way to the hub: the public admin API.
import { Store } from "./store";
import type { Job, Page } from "./types";

export class APIError extends Error {
  /** status is 0 if the hub did not answer. */
  constructor(readonly status: number, message: string) {
    super(message);
  }
}

export const hasStatus = (error: unknown, ...statuses: number[]) => error instanceof APIError && statuses.includes(error.status);

export function messageOf(error: unknown): string {
  const text = error instanceof Error ? error.message : String(error);
  return text.charAt(0).toUpperCase() + text.slice(1);
}

const csrfKey = "spokefs.csrf";

/** The page's half of the session, which all tabs share. The other half is a cookie that scripts cannot read. */
export const csrfToken = new Store(localStorage.getItem(csrfKey));
addEventListener("storage", () => csrfToken.set(localStorage.getItem(csrfKey)));

export function setCSRFToken(token: string | null) {
  if (token) localStorage.setItem(csrfKey, token);
  else localStorage.removeItem(csrfKey);
  csrfToken.set(token);
}

/** Whether the hub has ended the session, as opposed to the user. */
export const sessionEnded = new Store(false);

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

/** Returns the response of a request that has succeeded. */
async function send(method: string, path: string, query?: Query, body?: object, signal?: AbortSignal): Promise<Response> {
  const token = csrfToken.value;
  const response = await fetch("/api/v1" + path + queryString(query), {
    method,
    headers: { "Spokefs-CSRF": token ?? "", ...(body && { "Content-Type": "application/json" }) },
    body: body && JSON.stringify(body),
    signal,
  }).catch(() => {
    throw new APIError(0, "The hub does not answer. Check that it runs, and that this machine can reach it.");
  });
  if (response.ok) return response;
  if (response.status === 401 && path !== "/browser-sessions" && token && token === csrfToken.value) {
    sessionEnded.set(true);
    setCSRFToken(null);
  }
  const failure = (await response.json().catch(() => ({}))) as { message?: string };
  throw new APIError(response.status, failure.message ?? `The hub answered with status ${response.status}.`);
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
export const remove = (path: string, query?: Query) => request<void>("DELETE", path, query);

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
  if (job.error) throw new Error(job.error.message);
}

/** Go sends null for an empty list, and for nothing else. The details of an audit entry stay as they were recorded. */
function withEmptyLists(value: unknown): unknown {
  if (value === null) return [];
  if (Array.isArray(value)) return value.map(withEmptyLists);
  if (typeof value !== "object") return value;
  return Object.fromEntries(Object.entries(value).map(([key, field]) => [key, key === "details" ? field : withEmptyLists(field)]));
}
