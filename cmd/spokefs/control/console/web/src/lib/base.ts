/** The console's own address, which ends in a slash. Behind a proxy it may have a path. */
export const base = new URL(".", location.href);

/** Names an item of the browser's storage, which all paths of one origin share. */
export const storageKey = (name: string) => `spokefs.${name}${base.pathname === "/" ? "" : base.pathname}`;
