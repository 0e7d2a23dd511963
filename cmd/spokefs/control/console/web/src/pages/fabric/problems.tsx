import { Badge, Card, Name, useFirst } from "../../ui/layout";
import type { Problem } from "./model";

/** Shows the quoted commands in the hub's advice as code. */
const withCommands = (text: string) => text.split(/'(spokefs [^']*)'/).map((part, i) => (i % 2 ? <code key={i}>{part}</code> : part));

/** A longer summary ends in the error of some library, after a colon. */
const maxHeadline = 160;

function Item({ problem }: { problem: Problem }) {
  const { severity, node, summary, action, effects } = problem;
  const headline = summary.length > maxHeadline ? summary.split(": ")[0] : summary;
  const details = headline === summary ? effects : [problem, ...effects];
  return (
    <li>
      <Badge tone={severity === "critical" ? "bad" : "warn"}>{severity === "critical" ? "Critical" : "Warning"}</Badge>
      <div>
        <strong><Name>{node}</Name>: <Name>{headline}</Name></strong>
        <p>{withCommands(action)}</p>
        {details.length > 0 && (
          <details>
            <summary>Details</summary>
            {details.map((f, i) => <p key={i}><Name>{f.node}</Name>: <Name>{f.summary}</Name></p>)}
          </details>
        )}
      </div>
    </li>
  );
}

export function Problems({ problems }: { problems: Problem[] }) {
  const [shown, more] = useFirst(problems, 10);
  return (
    <Card title="Problems to fix">
      <ul class="problems">{shown.map((p, i) => <Item key={i} problem={p} />)}</ul>
      {more}
    </Card>
  );
}
