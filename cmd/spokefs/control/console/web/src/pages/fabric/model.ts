// What the Fabric page shows, from the hub's answers.
import { sum } from "../../lib/format";
import type { FabricNode, Finding } from "../../lib/types";
import type { Tone } from "../../ui/layout";

/** A finding, and those that follow from it. */
export interface Problem extends Finding { effects: Finding[] }

export const problemsOf = (findings: Finding[]): Problem[] =>
  findings.filter((f) => !f.cause).map((f) => ({ ...f, effects: findings.filter((effect) => effect.cause === f.code) }));

/** Bytes per second from and to the hub. */
export interface Rate { down: number; up: number }

/** Returns the rates of the nodes that both answers have, by the nodes' own clocks. It leaves out a node that has restarted. */
export function ratesBetween(before: FabricNode[], after: FabricNode[]): Map<string, Rate> {
  const earlier = new Map(before.map((n) => [n.name, n]));
  const rates = new Map<string, Rate>();
  for (const now of after) {
    const old = earlier.get(now.name);
    const seconds = ((now.up_ns ?? 0) - (old?.up_ns ?? 0)) / 1e9;
    if (!old?.download || !old.upload || !now.download || !now.upload || seconds <= 0) continue;
    const rate = { down: (now.download.socket - old.download.socket) / seconds, up: (now.upload.socket - old.upload.socket) / seconds };
    if (rate.down >= 0 && rate.up >= 0) rates.set(now.name, rate);
  }
  return rates;
}

export const totalRate = (rates: Rate[]): Rate => ({ down: sum(rates, (r) => r.down), up: sum(rates, (r) => r.up) });

export interface Health { tone: Tone; text: string }

export function healthOf(nodes: FabricNode[], findings: Finding[]): Health {
  const own = findings.filter((f) => nodes.some((n) => n.name === f.node));
  if (nodes.every((n) => n.state === "down")) return { tone: "bad", text: "Down" };
  if (own.some((f) => f.severity === "critical")) return { tone: "bad", text: "Critical" };
  if (nodes.every((n) => n.state === "joining")) return { tone: "info", text: "Joining" };
  if (own.length > 0 || nodes.some((n) => n.state !== "up" || (n.lease ?? "live") !== "live")) return { tone: "warn", text: "Degraded" };
  return { tone: "good", text: "Healthy" };
}

export interface Site { name: string; nodes: FabricNode[] }

/** Groups the nodes, whose names are SPOKE/NODE, by spoke. */
export function sitesOf(nodes: FabricNode[]): Site[] {
  const sites = new Map<string, Site>();
  for (const node of nodes) {
    const name = node.name.split("/")[0]!;
    sites.set(name, { name, nodes: [...(sites.get(name)?.nodes ?? []), node] });
  }
  return [...sites.values()];
}
