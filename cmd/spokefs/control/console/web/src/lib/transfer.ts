// Files go between the disk and the hub as streams, so their size does not matter. The page never reads their content.
import { csrfToken, failureOf, noAnswer, type Query, urlOf } from "./api";
import { takeWarnings } from "./warnings";

/** Has the browser save a file. An error is shown in a new tab, so that the console stays open. */
export function saveFile(path: string, query: Query) {
  const form = Object.assign(document.createElement("form"), { method: "POST", action: urlOf(path, query), target: "_blank" });
  form.append(Object.assign(document.createElement("input"), { type: "hidden", name: "csrf_token", value: csrfToken.value ?? "" }));
  document.body.append(form);
  form.submit();
  form.remove();
}

/** Sends a file with PUT. It uses XMLHttpRequest because fetch does not report progress. */
export function sendFile(path: string, query: Query, file: File, progress: (sent: number) => void, signal: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const token = csrfToken.value;
    const request = new XMLHttpRequest();
    request.open("PUT", urlOf(path, query));
    request.setRequestHeader("Spokefs-CSRF", token ?? "");
    request.setRequestHeader("Content-Type", "application/octet-stream");
    request.upload.onprogress = (event) => progress(event.loaded);
    request.onload = () => {
      takeWarnings((name) => request.getResponseHeader(name));
      if (request.status === 204) resolve();
      else reject(failureOf(path, token, request.status, request.responseText));
    };
    request.onerror = () => reject(noAnswer());
    request.onabort = () => reject(new Error("The upload was stopped."));
    signal.addEventListener("abort", () => request.abort());
    request.send(file);
  });
}
