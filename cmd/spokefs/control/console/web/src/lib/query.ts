import { useEffect, useState } from "preact/hooks";
import { hasStatus } from "./api";
import { Store } from "./store";

/** It is loading while both are undefined. If a refresh fails, data keeps the last answer. */
export interface Loaded<T> { data?: T; error?: unknown }

const generation = new Store(0);

/** Makes every query on the page load again. */
export const refresh = () => generation.set(generation.value + 1);

/** Runs load when key changes, after refresh(), and every so many milliseconds while the page is visible. */
export function useQuery<T>(key: unknown[], load: () => Promise<T>, every?: number | ((data?: T) => number)): Loaded<T> {
  const id = JSON.stringify(key);
  const [state, setState] = useState<Loaded<T> & { id?: string }>({});
  useEffect(() => {
    let stopped = false;
    let timer: number | undefined;
    const later = (data?: T) => {
      if (every) timer = window.setTimeout(() => (document.hidden ? later(data) : run()), typeof every === "number" ? every : every(data));
    };
    const succeed = (data: T) => {
      if (stopped) return;
      setState({ id, data });
      later(data);
    };
    const fail = (error: unknown) => {
      if (stopped) return;
      setState((old) => ({ id, error, data: old.id === id ? old.data : undefined }));
      if (!hasStatus(error, 401, 403)) later(); // each refusal is an entry in the audit log
    };
    const run = () => void Promise.resolve().then(load).then(succeed, fail);
    run();
    return () => {
      stopped = true;
      clearTimeout(timer);
    };
  }, [id, generation.use()]);
  return state.id === id ? state : {};
}
