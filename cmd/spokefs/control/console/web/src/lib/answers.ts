// Asking many nodes, so that one that fails or hangs neither hides the others nor holds them up.
import { useMemo } from "preact/hooks";
import { messageOf } from "./api";
import { type Loaded, useQuery } from "./query";

export interface Answers<N, T> { asked: N[]; answers: [N, T][]; failures: string[] }

/** How long a page waits for a node. A later answer appears at the next refresh. */
const patienceMs = 1000;
/** How long a node's previous answer stands in for the awaited one. */
const staleMs = 5000;
/** This leaves connections free for the user's own requests. */
const atOnce = 4;

/** One node's latest result, and its request that is under way. */
class Line<T> {
  private result?: { value: T } | string;
  private open?: { since: number; waited: Promise<void> };

  /** Returns the answer, or why there is none. It makes no second request while one is open. */
  async ask(request: () => Promise<T>): Promise<{ value: T } | string> {
    this.open ??= { since: Date.now(), waited: Promise.race([this.send(request), new Promise<void>((end) => setTimeout(end, patienceMs))]) };
    await this.open.waited;
    return this.open && Date.now() - this.open.since > staleMs ? "It does not answer." : (this.result ?? "It has not answered yet.");
  }

  private async send(request: () => Promise<T>) {
    this.result = await request().then((value) => ({ value }), messageOf);
    this.open = undefined;
  }
}

/** Asks the nodes as useQuery loads. */
export function useAnswers<N extends { label: string }, T>(
  key: unknown[], nodes: () => Promise<N[]>, ask: (node: N) => Promise<T>, every: number | ((all?: Answers<N, T>) => number),
): Loaded<Answers<N, T>> {
  const lines = useMemo(() => new Map<string, Line<T>>(), key);
  const load = async () => {
    const answers: [N, T][] = [];
    const failures: string[] = [];
    const asked = await nodes();
    const queue = asked.entries();
    const work = async () => {
      for (const [i, node] of queue) {
        const line = lines.get(node.label) ?? new Line<T>();
        lines.set(node.label, line);
        const result = await line.ask(() => ask(node));
        if (typeof result === "string") failures.push(`${node.label}: ${result}`);
        else answers[i] = [node, result.value];
      }
    };
    await Promise.all(Array.from({ length: atOnce }, work));
    return { asked, answers: answers.filter(Boolean), failures: failures.sort() };
  };
  return useQuery(key, load, every);
}
