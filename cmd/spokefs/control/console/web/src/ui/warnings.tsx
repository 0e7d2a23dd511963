import { sentence } from "../lib/format";
import { warnings } from "../lib/warnings";
import { Name, Notice } from "./layout";

export function Warnings() {
  const all = warnings.use();
  return (
    <div role="log" aria-label="Warnings">
      {all.length > 0 && (
        <Notice tone="warn">
          <div>{all.map((text) => <p key={text}><Name>{sentence(text)}</Name></p>)}</div>
          <button onClick={() => warnings.set([])}>Dismiss</button>
        </Notice>
      )}
    </div>
  );
}
