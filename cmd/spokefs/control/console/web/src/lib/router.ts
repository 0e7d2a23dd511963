// The place in the console is the URL's fragment, "#/page/tab?name=value", so that it can be bookmarked.
import { type Query, queryString } from "./api";
import { Store } from "./store";

export interface Route { page: string; tab: string; params: Record<string, string | undefined> }

function parse(): Route {
  const [path = "", query] = location.hash.split("?", 2);
  const [, page = "", tab = ""] = path.split("/");
  return { page, tab, params: Object.fromEntries(new URLSearchParams(query)) };
}

export const route = new Store(parse());
addEventListener("hashchange", () => route.set(parse()));

export const href = (path: string, query?: Query) => "#/" + path + queryString(query);

export function go(path: string, query?: Query) {
  location.hash = href(path, query);
}

/** Goes to a place, and removes the current one from the history. */
export function redirect(path: string) {
  history.replaceState(null, "", href(path));
  route.set(parse());
}
