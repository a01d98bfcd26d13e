// The charts of the last hour. They share one cursor, which follows the pointer or the arrow keys.

import { html, show, svg } from "./dom.js";
import { clock, compact, millis, number, size } from "./format.js";
import { get } from "./member.js";
import { section, tone } from "./parts.js";

const SAMPLE_MS = 5000;
const GAP_MS = 2.5 * SAMPLE_MS; // samples further apart are not joined
const MINUTE_MS = 60_000;
const [HEIGHT, TOP, BOTTOM, LEFT, RIGHT] = [112, 10, 90, 48, 4];
const RANGES = { "5 min": 5, "15 min": 15, "1 hour": 60 };

let hour = []; // its samples
let chosenMinutes = null;

// Samples outlive a restart of the member, but not another cluster or a clock that was set back.
export async function fetchSamples(report, before) {
  if (report.cluster_id !== before?.cluster_id || report.time_ms < before.time_ms) hour = [];
  const latest = hour.at(-1)?.time_ms ?? 0;
  if (report.time_ms - latest < SAMPLE_MS) return;
  const more = await get(`history?after=${latest}`);
  hour = [...hour, ...more].filter((sample) => sample.time_ms >= report.time_ms - 60 * MINUTE_MS);
}

export function requestLines(service, paint) {
  const of = (field) => (sample) => sample.services?.find(({ name }) => name === service)?.[field] ?? null;
  return [
    { name: "all", paint, value: of("requests_per_second") },
    { name: "failed", paint: "bad", value: of("failed_per_second"), unlessZero: true },
  ];
}

// A scale has the values of its grid, and says where a value is: 0 at the bottom, 1 at the top.
const linear = (top) => ({ grid: [0, top / 2, top], place: (value) => value / top });
const decimal = (most) => linear(2 * roundUp(Math.max(most / 2, 1)));
const binary = (most) => linear(2 ** Math.ceil(Math.log2(Math.max(most * 1.05, 2048))));

// For times, because a single timeout would flatten the rest of the hour.
function logarithmic(most) {
  const least = 0.1;
  const decades = Math.max(Math.ceil(Math.log10(most / least)), 2);
  return {
    grid: Array.from({ length: decades + 1 }, (_, i) => least * 10 ** i),
    place: (value) => Math.max(Math.log10(value / least), 0) / decades,
  };
}

const COUNT = { format: number, axis: compact, scale: decimal };
export const TIME = { format: millis, axis: millis, scale: logarithmic };
export const BYTES = { format: size, axis: size, scale: binary };

function roundUp(value) {
  const power = 10 ** Math.floor(Math.log10(value));
  return power * ([1, 2, 3, 4, 5, 6, 8].find((step) => step * power >= value) ?? 10);
}

// Splits the samples where `key` changes and where some are missing. Drops those whose key is false.
function runs(samples, key) {
  const all = [];
  samples.forEach((sample, i) => {
    if (!key(sample)) return;
    const before = samples[i - 1];
    if (!before || key(before) !== key(sample) || sample.time_ms - before.time_ms > GAP_MS) all.push([]);
    all.at(-1).push(sample);
  });
  return all;
}

class Chart {
  constructor(kind) {
    this.kind = { ...COUNT, ...kind };
    this.head = html("p");
    this.time = html("time");
    this.plot = svg("g");
    this.cursor = svg("g");
    this.picture = svg("svg", { height: HEIGHT, "aria-hidden": true }, this.plot, this.cursor);
    this.legend = html("ul");
    this.element = html("figure", { class: "card", tabindex: 0 },
      html("figcaption", {}, html("strong", {}, kind.title), html("small", {}, kind.about), this.time),
      this.head, this.picture, html("footer", {}, this.legend, html("small", {}, kind.unit)));
  }

  draw(samples, report, from, to) {
    this.lines = this.kind.lines(report).filter((line) => !line.unlessZero || samples.some(line.value));
    const scale = this.kind.scale(Math.max(0, ...this.lines.flatMap((line) => samples.map(line.value))));
    const width = this.picture.getBoundingClientRect().width - LEFT - RIGHT;
    if (width <= 0) return;
    this.x = (ms) => LEFT + (width * Math.max(ms - from, 0)) / (to - from);
    this.y = (value) => BOTTOM - (BOTTOM - TOP) * scale.place(value);
    show(this.plot, this.shading(samples), this.valueAxis(scale, to), this.timeAxis(from, to),
      this.lines.flatMap((line) => this.paths(line, samples)));
  }

  shading(samples) {
    return runs(samples, ({ health }) => health !== "healthy" && health).map((run) => {
      const x = this.x(run[0].time_ms - SAMPLE_MS);
      const width = Math.max(this.x(run.at(-1).time_ms) - x, 2);
      return svg("rect", { class: tone(run[0].health), x, width, y: TOP, height: BOTTOM - TOP });
    });
  }

  valueAxis(scale, to) {
    return scale.grid.flatMap((value) => [
      svg("path", { class: "grid", d: `M${LEFT} ${this.y(value) + 0.5}H${this.x(to)}` }),
      svg("text", { x: LEFT - 8, y: this.y(value) + 4, "text-anchor": "end" }, value ? this.kind.axis(value) : "0"),
    ]);
  }

  timeAxis(from, to) {
    const steps = [1, 2, 5, 10, 15, 30].map((minutes) => minutes * MINUTE_MS);
    const step = steps.find((ms) => this.x(from + ms) - LEFT >= 44) ?? steps.at(-1);
    const labels = [];
    for (let ms = Math.ceil(from / step) * step; this.x(ms) < this.x(to) - 14; ms += step) {
      labels.push(svg("text", { x: this.x(ms), y: HEIGHT - 5, "text-anchor": "middle" }, clock(ms).slice(0, 5)));
    }
    return labels;
  }

  paths({ value, paint }, samples) {
    let [line, area] = ["", ""];
    for (const run of runs(samples, (sample) => value(sample) !== null)) {
      const points = run.map((sample) => `${this.x(sample.time_ms).toFixed(1)} ${this.y(value(sample)).toFixed(1)}`);
      line += `M${points.join("L")}h0`; // h0 makes a dot of a lone sample
      area += `M${points.join("L")}V${BOTTOM}H${this.x(run[0].time_ms)}Z`;
    }
    return [
      this.kind.filled && svg("path", { class: `area ${paint}`, d: area }),
      svg("path", { class: `line ${paint}`, d: line }),
    ];
  }

  // Shows the values of `sample` in the legend. `marked`: also the cursor.
  read(sample, marked) {
    show(this.time, marked && `${clock(sample.time_ms)}${sample.health === "healthy" ? "" : `, ${sample.health}`}`);
    show(this.legend, this.lines.map(({ name, paint, value }) =>
      html("li", { class: `key ${paint}` }, name, " ", html("b", {}, this.kind.format(sample && value(sample))))));
    if (!marked) return show(this.cursor);
    const cx = this.x(sample.time_ms);
    const dot = ({ paint, value }) =>
      value(sample) !== null && svg("circle", { class: paint, cx, cy: this.y(value(sample)), r: 3.5 });
    show(this.cursor, svg("path", { class: "cursor", d: `M${cx} ${TOP}V${BOTTOM}` }), this.lines.map(dot));
  }
}

// A kind has a title, a unit and `lines(report)`. It may have a scale, and `head(report)` for figures above it.
export class Charts {
  #charts;
  #ranges = html("div", { id: "ranges", role: "group", "aria-label": "Time shown" }, Object.entries(RANGES)
    .map(([name, value]) => html("button", { type: "button", value, onclick: () => this.#draw(value) }, name)));
  #report;
  #samples;
  #shown = [];
  #marked; // the sample under the cursor

  constructor(name, signal, kinds) {
    const parent = html("div", { id: "charts", class: kinds[0].head ? "tiles" : "" });
    this.element = html("div", {}, section(name, this.#ranges), parent);
    this.#charts = kinds.map((kind) => new Chart(kind));
    window.addEventListener("resize", () => this.#draw(), { signal });
    for (const chart of this.#charts) {
      const on = (type, listener) => chart.element.addEventListener(type, listener);
      on("pointerdown", (event) => this.#point(chart, event));
      on("pointermove", (event) => this.#point(chart, event));
      on("pointerleave", () => this.#mark());
      on("blur", () => this.#mark());
      on("keydown", (event) => this.#step(event));
      parent.append(chart.element);
    }
  }

  // `samples` must be a new array when it has changed.
  update(report, samples = hour) {
    this.#report = report;
    for (const chart of this.#charts) show(chart.head, chart.kind.head?.(report));
    if (this.#samples === samples) return;
    this.#samples = samples;
    this.#draw();
  }

  #draw(choice = chosenMinutes) {
    chosenMinutes = choice;
    const samples = this.#samples;
    if (!samples) return;
    const to = Math.max(this.#report.time_ms, samples.at(-1)?.time_ms ?? 0);
    // Until the reader chooses: the shortest range that holds everything.
    const age = (to - (samples[0]?.time_ms ?? to)) / MINUTE_MS;
    const minutes = choice ?? Object.values(RANGES).find((range) => range >= age) ?? 60;
    for (const each of this.#ranges.children) each.ariaPressed = Number(each.value) === minutes;
    const from = to - minutes * MINUTE_MS;
    this.#shown = samples.filter((sample) => sample.time_ms >= from);
    for (const chart of this.#charts) chart.draw(this.#shown, this.#report, from, to);
    this.#mark(this.#shown.find((sample) => sample === this.#marked));
  }

  #mark(sample) {
    this.#marked = sample;
    for (const chart of this.#charts) chart.read(sample ?? this.#shown.at(-1), sample !== undefined);
  }

  #point(chart, event) {
    const x = event.clientX - chart.picture.getBoundingClientRect().left;
    const distance = (sample) => Math.abs(chart.x(sample.time_ms) - x);
    this.#mark(this.#shown.reduce((a, b) => (distance(a) <= distance(b) ? a : b), this.#shown[0]));
  }

  #step(event) {
    const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
    if (!by || event.altKey) return;
    event.preventDefault();
    const at = this.#marked ? this.#shown.indexOf(this.#marked) : this.#shown.length;
    this.#mark(this.#shown[Math.max(at + by, 0)]);
  }
}
