import { ago, duration, plural, rate } from "../../lib/format";
import { href } from "../../lib/router";
import type { Fabric } from "../../lib/types";
import { Icon } from "../../ui/icon";
import { Badge, Name, useFirst } from "../../ui/layout";
import { healthOf, type Rate, type Site, sitesOf, totalRate } from "./model";

/** Above this many bytes per second a link carries more than lease renewals and the console's own questions. */
const busyRate = 32 << 10;

interface Props { fabric: Fabric; rates: Map<string, Rate> }

/** The diagram is laid out by CSS, so its text keeps its size on a phone and screen readers get a list. */
export function Diagram({ fabric, rates }: Props) {
  const [sites, more] = useFirst(sitesOf(fabric.spoke_nodes), 24);
  return (
    <>
      <div class="diagram">
        <Hub fabric={fabric} />
        <ul aria-label="Spokes">
          {sites.map((site) => <SiteLink key={site.name} site={site} fabric={fabric} rates={rates} />)}
          {sites.length === 0 && (
            <li>
              <div class="link plain" />
              <div class="box"><span class="muted">No spoke is connected.</span><a href={href("setup/spokes")}>Add a spoke</a></div>
            </li>
          )}
        </ul>
      </div>
      {more}
    </>
  );
}

function Hub({ fabric }: { fabric: Fabric }) {
  const failing = fabric.bucket.fault !== undefined;
  return (
    <div class="hub box" role="group" aria-label="Hub">
      <h3>Hub</h3>
      {fabric.hub_nodes.map((node) => {
        const health = healthOf([node], fabric.findings);
        return (
          <div key={node.name} class="member">
            <Icon name="server" />
            <p><Name>{node.name}</Name>{node.leads && <small>leads {plural(node.leads.length, "group")}</small>}</p>
            <Badge tone={health.tone}>{health.text}</Badge>
          </div>
        );
      })}
      <div class="member">
        <Icon name="bucket" />
        <p>Bucket<small>{fabric.last_backup ? `backup ${ago(fabric.last_backup)}` : "last backup not known"}</small></p>
        <Badge tone={failing ? "bad" : "good"}>{failing ? "Failing" : "Healthy"}</Badge>
      </div>
      <Standby fabric={fabric} />
    </div>
  );
}

function Standby({ fabric: { standby, findings } }: { fabric: Fabric }) {
  if (!standby) return null;
  const found = (code: string) => findings.some((f) => f.code === code);
  const problem = (found("SpokefsStandbyBehind") && "Behind") || (found("SpokefsStandbyDown") && "Down");
  return (
    <div class="member">
      <Icon name="server" />
      <p>Standby<small>{standby.incomplete ? "no whole copy yet" : `lag ${duration(standby.lag_ns)}`}</small></p>
      <Badge tone={problem ? "warn" : "good"}>{problem || "Healthy"}</Badge>
    </div>
  );
}

function SiteLink({ site, fabric, rates }: Props & { site: Site }) {
  const health = healthOf(site.nodes, fabric.findings);
  const up = site.nodes.filter((n) => n.state === "up");
  const known = site.nodes.flatMap((n) => rates.get(n.name) ?? []);
  const flow = totalRate(known);
  const roundTrip = Math.max(0, ...up.map((n) => n.round_trip_ns ?? 0));
  const motion = Math.max(flow.down, flow.up) < busyRate ? "" : flow.down >= flow.up ? "outbound" : "inbound";
  return (
    <li aria-label={site.name}>
      <div class={`link ${health.tone} ${motion}`}>
        <span>{up.length === 0 ? "No connection" : roundTrip > 0 && <><strong>{duration(roundTrip)}</strong> round trip</>}</span>
        <span>{known.length > 0 && <>{rate(flow.down)} down · {rate(flow.up)} up</>}</span>
      </div>
      <div class="box member">
        <Icon name="server" />
        <p>
          <strong><Name>{site.name}</Name></strong>
          <small>{up.length === 0 ? site.nodes[0]?.error : up.length < site.nodes.length ? `${up.length} of ${site.nodes.length} nodes up` : plural(up.length, "node")}</small>
        </p>
        <Badge tone={health.tone}>{health.text}</Badge>
      </div>
    </li>
  );
}
