import { useLayoutEffect, useRef } from "preact/hooks";
import uPlot from "uplot";

// These colors have enough contrast on both the light and the dark background.
const colors = ["#4479f2", "#d9822b"];
const ink = "#7d8799";
const grid = { stroke: "#7d879930", width: 1 };
const height = 200;

interface Props {
  label: string;
  /** Seconds since 1970 for lines over time, or else the numbers of bars. */
  x: number[];
  bars?: string;
  series: { label: string; values: number[] }[];
  format: (value: number) => string;
  /** The least value at the top of the chart. */
  top: number;
  /** The distances that ticks may have. Default: decimal ones. */
  steps?: number[];
}

function options({ bars, series, format, top, steps }: Props, width: number): uPlot.Options {
  const axis = { stroke: ink, grid, ticks: { show: false }, font: "12px Inter, system-ui, sans-serif" };
  const clock = (s: number) => new Date(s * 1000).toLocaleTimeString("en-GB");
  const xText = (v: number) => (bars ? String(v) : clock(v));
  return {
    width,
    height,
    padding: [12, bars ? 8 : 28, 0, 0],
    cursor: { y: false, drag: { x: false, y: false }, points: { show: !bars && undefined } },
    scales: {
      x: { time: !bars, range: (_, min, max) => (bars ? [min - 0.6, max + 0.6] : [Math.min(min, max - 30), max]) },
      y: { range: (_, __, max) => [0, max > top ? max * 1.1 : top] },
    },
    axes: [
      { ...axis, grid: { show: false }, size: 28, space: bars ? 30 : 90, incrs: [1, 2, 5, 10, 30, 60, 120, 300], values: (_, ticks) => ticks.map(xText) },
      { ...axis, size: bars ? 64 : 84, space: 36, ...(steps && { incrs: steps }), values: (_, ticks) => ticks.map(format) },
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
        ...(bars && { paths: uPlot.paths.bars!({ size: [0.6, 48], radius: 0.08 }) }),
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
