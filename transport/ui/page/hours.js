// The chart of GPU-hours by user: the content of "treenode usage --since".

import { h, number, plural, update } from './dom.js';
import { ask } from './api.js';
import { Refresher } from './refresh.js';

const periods = [[1, '24 hours'], [7, '7 days'], [30, '30 days'], [90, '90 days']];
const maxBars = 12;
const dayMillis = 86_400_000;
const refreshMillis = 300_000; // rarely, because the node reads its audit log each time
const retryMillis = 10_000;
let days = 30;

export const hoursText = (hours) => (hours < 0.05 ? '<0.1' : hours < 100 ? hours.toFixed(1) : number(Math.round(hours)));
const when = (time) => new Date(time).toLocaleString([], { dateStyle: 'medium', timeStyle: 'short' });

// hoursChart draws the chart into place.
export function hoursChart(place, { colourOf, to }, signal) {
  const body = h('div'), refresher = new Refresher();
  const select = h('select', { 'aria-label': 'Period', onchange: () => { days = Number(select.value); refresher.now(); } },
    periods.map(([n, title]) => h('option', { value: n }, 'last ' + title)));
  select.value = days;
  const show = (...children) => {
    if (!place.firstChild) place.append(h('h2', {}, 'GPU-hours by user', select), body);
    update(body, ...children);
  };
  async function load(signal) {
    const since = new Date(Date.now() - days * dayMillis).toISOString();
    try {
      const usage = await ask('usage/hours', { query: { since, by: 'user', limit: maxBars }, signal });
      show(bars(usage, colourOf, to), h('p', { class: 'hint' }, coverage(usage)));
    } catch (error) {
      // A role that may not see the sums gets no chart.
      if (signal.aborted || error.status === 403) return;
      show(h('p', { class: 'hint' }, `Not available: ${error.message}.`));
      if (error.status >= 500) return { interval: retryMillis };
    }
  }
  refresher.run(load, signal, { interval: refreshMillis, quiet: true });
}

function bars({ sums }, colourOf, to) {
  if (!sums.length) return [];
  return h('ol', {}, sums.map(({ user, hours }) => h('li', { class: colourOf(user) },
    h('a', { href: to(user), title: user }, h('bdi', {}, user)),
    h('meter', { max: sums[0].hours, value: hours, 'aria-hidden': 'true' }),
    h('span', {}, hoursText(hours)))));
}

// coverage says which period some sums cover.
export function coverage({ total, since, shortened, omitted, gaps }) {
  const why = { audit_start: ', when the audit begins', read_limit: '; the node could not read further back' }[shortened] || '';
  return [
    `${total ? hoursText(total) : 'No'} GPU-hours since ${when(since)}${why}.`,
    omitted && `${plural(omitted, 'more user')} not shown.`,
    gaps.length && `The sums may be too low: the audit has ${plural(gaps.length, 'gap')}, the first at ${when(gaps[0].from)}.`,
  ].filter(Boolean).join(' ');
}
