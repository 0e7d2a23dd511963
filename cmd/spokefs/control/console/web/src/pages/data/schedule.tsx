import { at, get, post, put } from "../../lib/api";
import { plural } from "../../lib/format";
import { useQuery } from "../../lib/query";
import { useMe } from "../../lib/session";
import type { Schedule, SchedulePreview, Tier } from "../../lib/types";
import { FormDialog, Opens } from "../../ui/dialog";
import { Field, Select, type Values } from "../../ui/form";
import { Card, Load, Name } from "../../ui/layout";
import { Rows } from "../../ui/rows";

const units: [name: string, ns: number][] = [
  ["day", 86_400e9],
  ["hour", 3600e9],
  ["minute", 60e9],
];

/** Returns a period in the largest unit of which it is a whole number. */
function split(everyNs: number) {
  const [unit, ns] = units.find(([, ns]) => everyNs % ns === 0) ?? units.at(-1)!;
  return { number: everyNs / ns, unit };
}

function describe({ every_ns, keep }: Tier): string {
  const { number, unit } = split(every_ns);
  return `One every ${number === 1 ? unit : plural(number, unit)}, of which ${keep === 1 ? "the last is" : `the last ${keep} are`} kept.`;
}

export function SnapshotSchedule({ namespace }: { namespace: string }) {
  const schedule = useQuery([namespace], () => get<Schedule>(at`/namespaces/${namespace}/snapshot-schedule`));
  const change = useMe().can("operator", namespace) && schedule.data && (
    <Opens dialog={<Change namespace={namespace} tiers={schedule.data.tiers} />}>Change the schedule</Opens>
  );
  return (
    <Card title="Schedule" actions={change}>
      <Load query={schedule}>
        {({ tiers }) => (
          <ul class="facts">
            {tiers.length > 0 ? (
              tiers.map((t, i) => <li key={i}>{describe(t)}</li>)
            ) : (
              <li class="muted">No snapshots are taken on a schedule.</li>
            )}
          </ul>
        )}
      </Load>
    </Card>
  );
}

function Change({ namespace, tiers }: { namespace: string; tiers: Tier[] }) {
  const save = async (v: Values) => {
    const nsOf = new Map(units);
    const chosen = v
      .all("every")
      .map((every, i) => ({ every_ns: Math.round(Number(every) * nsOf.get(v.all("unit")[i]!)!), keep: Number(v.all("keep")[i]) }));
    const resource = at`/namespaces/${namespace}/snapshot-schedule`;
    const apply = async () => {
      await put(resource, { tiers: chosen });
      return chosen.length > 0 ? "The schedule is set." : "The schedule is off. The snapshots that it took stay.";
    };
    const { removed } = await post<SchedulePreview>(`${resource}/previews`, { tiers: chosen });
    if (!removed) return apply();
    return (
      <FormDialog title={`Remove ${plural(removed.length, "snapshot")}?`} submit="Save and remove" danger onSubmit={apply}>
        <p>The new schedule does not keep these, and versions that only they have are lost for good: <Name>{removed.join(", ")}</Name>.</p>
      </FormDialog>
    );
  };
  const daily = { every_ns: 86_400e9, keep: 7 };
  return (
    <FormDialog title={`Schedule snapshots of ${namespace}`} submit="Save" onSubmit={save}>
      <Rows noun="period" legend="Periods" initial={tiers.length > 0 ? tiers : [daily]} added={daily}>
        {(tier, suffix) => (
          <>
            <Field
              label="Every"
              suffix={suffix}
              name="every"
              type="number"
              min="1"
              max="36500"
              step="any"
              required
              defaultValue={String(split(tier.every_ns).number)}
            />
            <Select
              label="Unit"
              suffix={suffix}
              name="unit"
              options={units.map(([name]) => [name, `${name}s`])}
              initial={split(tier.every_ns).unit}
            />
            <Field label="Keep" suffix={suffix} name="keep" type="number" min="1" max="512" required defaultValue={String(tier.keep)} />
          </>
        )}
      </Rows>
      <p class="muted">
        Scheduled snapshots that no period keeps are removed. Without any period, none is taken and none is removed.
      </p>
    </FormDialog>
  );
}
