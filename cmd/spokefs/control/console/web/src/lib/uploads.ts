// The uploads that are under way. They outlast their dialogs.
import { Store } from "./store";

export interface Upload {
  /** Of the file that is being sent. */
  name: string;
  sent: number;
  total: number;
  stop: AbortController;
}

export const uploads = new Store<Upload[]>([]);

addEventListener("beforeunload", (event) => uploads.value.length > 0 && event.preventDefault());

/** Lists an upload while send runs. send reports its progress, and must heed stop. */
export async function track(stop: AbortController, total: number, send: (report: (name: string, sent: number) => void) => Promise<void>) {
  uploads.set([...uploads.value, { name: "", sent: 0, total, stop }]);
  try {
    await send((name, sent) => uploads.set(uploads.value.map((u) => (u.stop === stop ? { ...u, name, sent } : u))));
  } finally {
    uploads.set(uploads.value.filter((u) => u.stop !== stop));
  }
}
