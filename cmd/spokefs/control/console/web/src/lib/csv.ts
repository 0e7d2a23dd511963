export type Cell = string | number | undefined;

/** Quotes a cell. Text that a spreadsheet would run as a formula gets an apostrophe in front, which keeps it text. */
function cell(value: Cell): string {
  if (typeof value !== "string") return String(value ?? "");
  const formula = /^[\s\p{Cc}]*[=+\-@＝＋－＠]|^[\t\r\n']/u.test(value);
  return `"${formula ? "'" : ""}${value.replaceAll('"', '""')}"`;
}

/** Encodes rows as RFC 4180. The byte order mark tells spreadsheets that it is UTF-8. */
export const csv = (rows: Cell[][]) => "\uFEFF" + rows.map((row) => row.map(cell).join(",") + "\r\n").join("");

export function download(name: string, content: string | Blob) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(new Blob([content], { type: "application/octet-stream" }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
