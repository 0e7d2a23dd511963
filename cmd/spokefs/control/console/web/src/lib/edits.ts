const isEmpty = (value: unknown) => value === undefined || value === "" || value === false || (Array.isArray(value) && value.length === 0);

/** Gives equal settings one text. The API leaves out empty values, and only the order of numbers has a meaning. */
function canonical(value: unknown): string {
  if (isEmpty(value)) return "";
  if (Array.isArray(value)) return typeof value[0] === "number" ? JSON.stringify(value) : JSON.stringify(value.map(canonical).sort());
  if (typeof value !== "object" || value === null) return JSON.stringify(value);
  const entries = Object.entries(value).filter(([, v]) => !isEmpty(v));
  return JSON.stringify(entries.map(([key, v]) => `${key}=${canonical(v)}`).sort());
}

/** Returns the fields of a form that differ from what it showed at first, so that saving keeps what others have changed since. */
export const edits = <T extends object>(shown: T, fields: Partial<T>) =>
  Object.fromEntries(Object.entries(fields).filter(([key, value]) => canonical(value) !== canonical(shown[key as keyof T]))) as Partial<T>;
