import { useLayoutEffect, useRef } from "preact/hooks";
import uPlot from "uplot";

// These colors have enough contrast on both the light and the dark background.
const colors = ["#4479f2", "#d9822b"];
const ink = "#7d8799";
const grid = { stroke: "#7d879930", width: 1 };
const height = 200;
const day = 86_400;

/** The distances of ticks on an axis of bytes. */
export const binarySteps = Array.from({ length: 60 }, (_, i) => 2 ** i);

interface Props {
  label: string;
  /** Seconds since 1970 for lines over time, or else the numbers of bars. */
  x: number[];
  bars?: string;
  /** The bars are days, and x has their starts in UTC. */
  days?: boolean;
  /** null is a gap. */
  series: { label: string; values: (number | null)[] }[];
  format: (value: number) => string;
  /** The least value at the top of the chart. */
  top: number;
  /** The distances that ticks may have. Default: decimal ones. */
  steps?: number[];
}

function options({ bars, days, series, format, top, steps }: Props, width: number): uPlot.Options {
  const axis = { stroke: ink, grid, ticks: { show: false }, font: "12px Inter, system-ui, sans-serif" };
  const clock = (s: number) => new Date(s * 1000).toLocaleTimeString("en-GB");
  const date = (s: number) => new Date(s * 1000).toLocaleDateString("en-GB", { day: "numeric", month: "short", timeZone: "UTC" });
  const xText = (v: number) => (days ? date(v) : bars ? String(v) : clock(v));
  const unit = days ? day : 1;
  const incrs = [1, 2, 5, 10, 30, 60, 120, 300].map((n) => n * unit);
  // Two series share the width of one bar.
  const barsOf = (i: number) =>
    uPlot.paths.bars!(series.length > 1 ? { size: [0.4, 24], align: i ? 1 : -1 } : { size: [0.6, 48], radius: 0.08 });
  return {
    width,
    height,
    padding: [12, bars && !days ? 8 : 28, 0, 0],
    cursor: { y: false, drag: { x: false, y: false }, points: { show: !bars && undefined } },
    scales: {
      x: { time: !bars, range: (_, min, max) => (bars ? [min - 0.6 * unit, max + 0.6 * unit] : [Math.min(min, max - 30), max]) },
      y: { range: (_, __, max) => [0, max > top ? max * 1.1 : top] },
    },
    axes: [
      { ...axis, grid: { show: false }, size: 28, space: bars && !days ? 30 : 90, incrs, values: (_, ticks) => ticks.map(xText) },
      { ...axis, size: bars && !days ? 64 : 84, space: 36, ...(steps && { incrs: steps }), values: (_, ticks) => ticks.map(format) },
    ],
    series: [
      { label: bars ?? "Time", value: (_, v) => (v === null ? "–" : xText(v)) },
      ...series.map(({ label }, i): uPlot.Series => ({
        label,
        stroke: colors[i],
        fill: colors[i] + (bars ? "" : "22"),
        width: bars ? 0 : 2,
        points: { show: false },
        value: (_, v) => (v === null ? "–" : format(v)),
        ...(bars && { paths: barsOf(i) }),
      })),
    ],
  };
}

/** A canvas says nothing to a screen reader, so each chart's figures are also in a table of its page. */
export function Chart(props: Props) {
  const element = useRef<HTMLDivElement>(null);
  const plot = useRef<uPlot | null>(null);
  const data: uPlot.AlignedData = [props.x, ...props.series.map((s) => s.values)];
  useLayoutEffect(() => {
    const box = element.current!;
    const chart = (plot.current = new uPlot(options(props, box.clientWidth), data, box));
    const resizes = new ResizeObserver(() => requestAnimationFrame(() => chart.setSize({ width: box.clientWidth, height })));
    resizes.observe(box);
    return () => {
      resizes.disconnect();
      chart.destroy();
    };
  }, []);
  useLayoutEffect(() => plot.current?.setData(data));
  return <div class="chart" role="img" aria-label={props.label} ref={element} />;
}
