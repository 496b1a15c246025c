// How busy the GPUs were, and how long jobs waited: the content of "treenode usage --report".

import { h, address, clusterNow, duration, number, plural, table, update } from './dom.js';
import { ask, checkNode, patience } from './api.js';
import { keep } from './refresh.js';
import { coverage, hoursText } from './hours.js';

const periods = [['30', '30 days'], ['90', '90 days'], ['365', '1 year']];
const dayMillis = 86_400_000;
// A report is reused for this long, because the node reads its audit log for each.
const keepMillis = 300_000;
// A node sums for one caller at a time, and says after a second that it is busy.
const maxTries = 10;
// With more weeks than this, the bars have no room for their values.
const maxLabelledWeeks = 16;
let kept;

const share = (percent) => (percent === undefined ? '–' : Math.round(percent) + '%');
const wait = (seconds) => (seconds === undefined ? '–' : duration(1000 * seconds));
const day = (time) => new Date(time).toLocaleDateString('en', { month: 'short', day: 'numeric', timeZone: 'UTC' });

async function load(days, signal) {
  if (kept?.days === days && performance.now() < kept.until) return kept.report;
  for (let tries = 1; ; tries++) {
    try {
      const report = await ask('usage/report', { query: { since: new Date(clusterNow() - days * dayMillis).toISOString() }, signal });
      kept = { days, report, until: performance.now() + keepMillis };
      return report;
    } catch (error) {
      if (error.code !== 'busy' || tries === maxTries) throw error;
    }
  }
}

export async function draw(place, parameters, signal) {
  const days = periods.some(([n]) => n === parameters.get('days')) ? parameters.get('days') : '90';
  let shown;
  await keep(async () => {
    await checkNode(signal); // the report has no timeout, and would wait for a leader
    try {
      const report = await load(days, signal);
      if (report !== shown) show(place, report, days, parameters);
      shown = report;
    } catch (error) {
      if (error.code !== 'not_found') throw error;
      update(place, h('h1', {}, 'Usage'), h('p', {}, `Not available: ${error.message}.`));
    }
  }, signal, { interval: patience });
}

function show(place, report, days, parameters) {
  const series = report.models.find((m) => m.model === parameters.get('model')) || report.all;
  const all = report.models.length > 1 ? [report.all, ...report.models] : report.models;
  const choice = (title, current, changed) => h('a', { href: address('usage', { days, model: series.model, ...changed }), 'aria-current': current ? 'true' : null }, title);
  const name = (m) => m.model || 'All GPUs';
  update(place,
    h('div', { class: 'top' }, h('div', {}, h('h1', {}, 'Usage ', h('small', {}, 'by week'))),
      all.length > 1 && h('nav', { class: 'filters', 'aria-label': 'Model' }, all.map((m) => choice(name(m), m === series, { model: m.model }))),
      h('nav', { class: 'filters', 'aria-label': 'Period' }, periods.map(([n, title]) => choice(title, n === days, { days: n })))),
    all.length === 0 ? h('p', {}, 'No GPUs are recorded in this period.') : [
      chart(series.weeks),
      figures('Model', all.map((m) => [name(m), m.total])),
      h('details', {}, h('summary', {}, 'Figures by week'), figures('Week', series.weeks.map((w) => [day(w.since), w]))),
    ],
    h('p', { class: 'hint' }, notes(report)));
  // The security policy forbids the attribute "style", but not this.
  for (const bar of place.querySelectorAll('[data-height]')) bar.style.height = bar.dataset.height + '%';
}

// chart draws the shares above the waits, on one axis of time. The darker bar is a part of the lighter one.
function chart(weeks) {
  const longest = Math.max(60, ...weeks.map((w) => w.p90_wait_seconds || 0));
  const summary = (w) => `${day(w.since)}: ${share(w.claimed_percent)} claimed, of which ${share(w.worked_percent)} worked; `
    + `median wait ${wait(w.median_wait_seconds)}, 90th percentile ${wait(w.p90_wait_seconds)}`;
  const bar = (w, outer, inner, text) => h('div', { title: summary(w) },
    h('div', { class: inner === undefined ? 'light unmeasured' : 'light', 'data-height': Math.min(100, outer || 0) },
      weeks.length <= maxLabelledWeeks && h('span', {}, text), h('div', { class: 'dark', 'data-height': inner || 0 })));
  const panel = (cls, light, dark, scale, bars) => h('div', { class: cls },
    h('p', {}, h('span', { class: 'light' }), light, h('span', { class: 'dark' }), dark),
    h('div', { class: 'plot' }, h('aside', {}, scale.map((text) => h('span', {}, text))), bars));
  const step = Math.ceil(weeks.length / 7);
  return h('div', { class: 'chart', role: 'img', 'aria-label': 'The claimed share and the waits by week. The tables below have the figures.' },
    panel('shares', 'Claimed', weeks.some((w) => w.claimed_hours > 0 && w.worked_percent === undefined) ? 'Worked (hatched: not measured)' : 'Worked', ['100%', '50%', '0'],
      weeks.map((w) => bar(w, w.claimed_percent, w.worked_percent, share(w.claimed_percent)))),
    panel('waits', 'Wait, 90th percentile', 'Median', [wait(longest), wait(longest / 2), '0'],
      weeks.map((w) => bar(w, (100 * w.p90_wait_seconds) / longest, (100 * w.median_wait_seconds) / w.p90_wait_seconds, wait(w.p90_wait_seconds)))),
    h('div', { class: 'dates' }, weeks.map((w, i) => h('div', {}, i % step === 0 && day(w.since)))));
}

function figures(first, rows) {
  const gpus = (p) => Math.round((10 * p.capacity_hours * 3_600_000) / Math.max(1, new Date(p.until) - new Date(p.since))) / 10;
  return table([first, '>GPUs', '>Claimed', '>Of that, worked', '>Jobs', '>Median wait', '>90th percentile'], rows.map(([name, p]) => [
    h('b', {}, name), number(gpus(p)), share(p.claimed_percent), share(p.worked_percent), p.jobs, wait(p.median_wait_seconds), wait(p.p90_wait_seconds),
  ]));
}

// notes says what the report could not count.
function notes(report) {
  const { claimed_hours: claimed, measured_hours: measured } = report.all.total;
  const rows = [report.all, ...report.models].flatMap((series) => [series.total, ...series.weeks]);
  const included = [
    report.waiting_jobs && `${plural(report.waiting_jobs, 'job')} still waiting`,
    report.unstarted_jobs && `${plural(report.unstarted_jobs, 'job')} that never started`,
  ].filter(Boolean);
  const omitted = [
    report.blocked_jobs && `${plural(report.blocked_jobs, 'job')} with --after or --max-running`,
    report.requeued_jobs && plural(report.requeued_jobs, 'requeued job'),
    report.unrecorded_hours > 0 && `claims without a job record (${hoursText(report.unrecorded_hours)} GPU-hours)`,
  ].filter(Boolean);
  return [
    coverage({ ...report, total: claimed }), 'GPUs that were out of service count as capacity. Work is the mean utilization.',
    measured < claimed && `It leaves out ${hoursText(claimed - measured)} GPU-hours without a measurement.`,
    rows.some((p) => p.claimed_hours > 0 && p.worked_percent === undefined) && 'No work is shown if under half of the claimed hours are measured.',
    included.length && `The waits include the time so far of ${included.join(', and of ')}.`,
    omitted.length && `The waits leave out ${omitted.join('; ')}.`,
    omitted.length && rows.some((p) => p.p90_wait_seconds === undefined) && 'No waits are shown if most jobs are left out.',
  ].filter(Boolean).join(' ');
}
