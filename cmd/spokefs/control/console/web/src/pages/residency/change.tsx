// Changes of rules and labels. Each first shows what it would do, because it may end sessions and purge caches.
import { at, get, put } from "../../lib/api";
import { edits } from "../../lib/edits";
import type { Spoke } from "../../lib/types";
import { FormDialog } from "../../ui/dialog";
import { Check, Field, type Values } from "../../ui/form";
import { Name, Notice } from "../../ui/layout";
import { type Effect, labelNames, type Residency, type Rule } from "./types";

/** Asks the hub what a PUT would do, and returns the dialog that confirms it. */
async function review(title: string, path: string, body: object, done: string) {
  const { barred = [], admitted = [], warnings = [] } = await put<Effect>(path, body, { dry_run: true });
  return (
    <FormDialog title={title} submit={barred.length > 0 ? "Apply and purge" : "Apply"} danger={barred.length > 0} onSubmit={() => put(path, body).then(() => done)}>
      {barred.length > 0 && (
        <Notice tone="warn">
          <div>
            <p>These sites lose their sessions at once, and purge their caches:</p>
            {barred.map((b) => <p key={b.spoke + "/" + b.namespace}><strong>{b.spoke}</strong> loses {b.namespace}: <Name>{b.reason}</Name></p>)}
          </div>
        </Notice>
      )}
      {admitted.map((a) => <p key={a.spoke + "/" + a.namespace}><strong>{a.spoke}</strong> may cache {a.namespace} again.</p>)}
      {barred.length + admitted.length === 0 && <p>No site gains or loses access.</p>}
      {warnings.map((text) => <Notice key={text} tone="warn"><Name>{text}</Name></Notice>)}
    </FormDialog>
  );
}

const titles = { region: ["Region", "regions", "eu-west"], country: ["Country", "countries", "de"], provider: ["Provider", "providers", "acme"] } as const;

export function SetRule({ namespace, rule }: { namespace: string; rule?: Rule }) {
  const next = async (v: Values) => {
    const selector = (kind: string) => Object.fromEntries(labelNames.map((name) => [name, v.words(`${kind} ${name}`).map((word) => word.toLowerCase())]));
    const present = (await get<Residency>(at`/namespaces/${namespace}/residency`)).rule;
    const body = {
      ...present,
      ...edits(rule ?? {}, { hub_only: v.checked("hub_only") }),
      allow: { ...present?.allow, ...edits(rule?.allow ?? {}, selector("allow")) },
      deny: { ...present?.deny, ...edits(rule?.deny ?? {}, selector("deny")) },
    };
    if (!body.hub_only && [body.allow, body.deny].flatMap(Object.values).flat().length === 0) {
      throw new Error(`Fill in at least one field.${rule ? " To lift the rule, cancel this and press Remove." : ""}`);
    }
    return review(`Apply the rule to ${namespace}?`, at`/namespaces/${namespace}/residency`, body, "The rule is set.");
  };
  return (
    <FormDialog title={`Where ${namespace} may be cached`} submit="Review" onSubmit={next}>
      <p class="muted">Separate values by commas. A spoke that lacks a label which the rule names is barred.</p>
      {labelNames.map((name) => (
        <div key={name} class="columns">
          <Field label={`Only these ${titles[name][1]}`} name={`allow ${name}`} defaultValue={rule?.allow?.[name]?.join(", ")} placeholder="any" />
          <Field label={`Never these ${titles[name][1]}`} name={`deny ${name}`} defaultValue={rule?.deny?.[name]?.join(", ")} />
        </div>
      ))}
      <Check label="Only at the hub" name="hub_only" initial={rule?.hub_only} />
    </FormDialog>
  );
}

export function SetLabels({ spoke }: { spoke: Spoke }) {
  const next = async (v: Values) => {
    const typed = Object.fromEntries(labelNames.map((name) => [name, v.text(name).toLowerCase()]));
    const labels = { ...(await get<Spoke>(at`/spokes/${spoke.name}`)).labels, ...edits(spoke.labels ?? {}, typed) };
    return review(`Apply the labels to ${spoke.name}?`, at`/spokes/${spoke.name}/labels`, labels, "The labels are set.");
  };
  return (
    <FormDialog title={`Labels of ${spoke.name}`} submit="Review" onSubmit={next}>
      {labelNames.map((name) => <Field key={name} label={titles[name][0]} name={name} defaultValue={spoke.labels?.[name]} hint={`Such as ${titles[name][2]}.`} />)}
    </FormDialog>
  );
}
