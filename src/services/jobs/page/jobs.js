// Jobs: #/jobs/ID, and #/jobs/ID/TASK/ATTEMPT for what a program has written to stderr.

import { html, show } from "./dom.js";
import { counted, day, millis, number, span, word } from "./format.js";
import { call } from "./member.js";
import {
  badge, bar, box, fact, facts, followed, link, live, manualLink, pages, rows, section, small, title, tone, value,
} from "./parts.js";

export const tile = {
  about: "MapReduce",
  manual: "docs/using/jobs.md#on-a-cluster",
  unit: "tasks at once",
  lines: (paint) => [{ name: "busy slots", paint, value: (sample) => sample.busy_slots ?? null }],
  figures: ({ jobs }) => jobs && [`${number(jobs.running_jobs)} running`, counted(jobs.workers.length, "worker")],
};

// In the form of the report, which shows a few jobs to every user.
const asReported = ({ maps, reduces, ...job }) => ({
  ...job, submitted_ms: job.submitted, ended_ms: job.ended || null,
  maps: maps?.tasks, maps_done: maps?.done, reduces: reduces?.tasks, reduces_done: reduces?.done,
  progress: reduces?.tasks ? (maps.fraction + reduces.fraction) / 2 : maps?.fraction ?? 0,
});
const done = (job, tasks) => `${number(job[`${tasks}_done`])} of ${number(job[tasks])}`;
const took = (job, now) => span(((job.ended_ms ?? now) - job.submitted_ms) / 1000);

function task({ name, state, workers, attempts, progress }) {
  return html("li", { class: state === "waiting" ? "" : tone(state) },
    html("strong", {}, name), html("span", {}, word(state)), bar(progress),
    small([workers.join(" and "), attempts > 0 && counted(attempts, "attempt")].filter(Boolean).join(", ") || "–"));
}

function attempts(parent, { id: target, maps, reduces, ended_ms }) {
  return pages(parent, {
    still: ended_ms,
    columns: {
      Task: (a) => [a.name, small(`attempt ${a.number}`)],
      State: (a) => [badge(a.state), small(a.status)],
      Worker: (a) => a.worker,
      Time: (a) => millis(a.millis),
      Log: (a) => (a.log_bytes > 0 ? link(["jobs", target, a.place, a.id], "stderr") : "–"),
    },
    async load(first = 0) {
      const { tasks } = await call("jobs/tasks", { target, first });
      const items = tasks.flatMap(({ task: { reduce, index, attempts: all }, ids }) => all.map((attempt, i) => (
        { ...attempt, id: ids[i], name: `${reduce ? "reduce" : "map"} ${index}`, place: index + reduce * maps })));
      return { items, next: tasks.length > 0 && first + tasks.length < maps + reduces && first + tasks.length };
    },
  });
}

function openJob(root, id) {
  const [top, why, running, tried, bottom] = ["summary", "why", "tasks", "attempts", "details"].map(box);
  show(root, title(link(["jobs"], "Jobs"), id), top, why, running, tried, bottom);
  let own;
  const inspect = live(why, async () => {
    const before = own;
    own = asReported((await call("jobs", { target: id })).jobs[0]);
    if (own.state !== before?.state) {
      const list = html("div");
      tried.replaceChildren(section("Attempts"), list);
      attempts(list, own);
    }
    show(bottom, own.counters.length > 0 && [section("Counters"), rows("counters",
      { Counter: (c) => c.name, Group: (c) => c.group, Value: (c) => number(c.value) }, own.counters)]);
    const texts = { [own.state === "failed" ? "Why it failed" : "Why it ended"]: own.trouble?.message,
      "It waits for": own.waits_for, Warnings: own.warnings.join("\n") };
    return Object.entries(texts).flatMap(([name, text]) => text && [section(name), value(text)]);
  });
  return async ({ jobs, time_ms }) => {
    if (!own?.ended_ms) await inspect();
    const job = jobs?.jobs.find((each) => each.id === id) ?? own;
    show(top, job && facts(fact("State", word(job.state), job.name, job.state === "failed"),
      fact("Maps", done(job, "maps")), fact("Reduces", done(job, "reduces"), own && `to ${own.output}`),
      fact("Time", took(job, time_ms), `from ${day(job.submitted_ms)}`)));
    show(running, job?.tasks?.length > 0 &&
      [section("Tasks"), html("ul", { class: "card", tabindex: 0 }, job.tasks.map(task))]);
  };
}

function openList(root) {
  const [list, refusal, workers] = ["summary", "why", "details"].map(box);
  show(root, title(null, "Jobs"), list, refusal, section("Workers"), workers);
  let [own, updates] = [[], 0];
  const fetchOwn = live(refusal, async () => {
    own = (await call("jobs")).jobs.map(asReported);
  });
  return async ({ jobs, time_ms }) => {
    show(workers, rows("workers", { Worker: (w) => w.name, "Busy slots": (w) => `${w.busy_slots} of ${w.slots}` },
      jobs?.workers ?? [], ["There is none. ", manualLink("docs/operating/workers.md")]));
    if (jobs && updates++ % 5 === 0) await fetchOwn();
    const all = new Map([...own, ...jobs?.jobs ?? []].map((job) => [job.id, job]));
    show(list, rows("jobs", {
      Job: (j) => [link(["jobs", j.id], j.name || "Unnamed"), small(j.id)],
      State: (j) => badge(j.state),
      Maps: (j) => done(j, "maps"),
      Reduces: (j) => done(j, "reduces"),
      Time: (j) => [took(j, time_ms), small(day(j.submitted_ms))],
      Progress: (j) => bar(j.progress),
    }, [...all.values()].sort((a, b) => b.submitted_ms - a.submitted_ms)));
  };
}

export function open({ root, path: [target, place, attempt] }) {
  if (!attempt) return target ? openJob(root, target) : openList(root);
  const log = box("log");
  show(root, title(link(["jobs", target]), "The end of stderr"), log);
  followed(log, () => call("jobs/log", { target, task: place, attempt }).then(value));
}
