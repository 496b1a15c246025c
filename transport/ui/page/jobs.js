// Jobs that wait, run or have ended, by name: the content of "treenode jobs".

import { h, address, ago, clusterNow, duration, link, number, plural, sum, table, update } from './dom.js';
import { ask, every } from './api.js';
import { command } from './command.js';

const refreshMillis = 3000;
const dayMillis = 86_400_000;
// The most jobs to list, and the most names.
const maxJobs = 200;
// The most failures to show under a name whose jobs the node has only counted.
const maxFailures = 3;

// The states in the order of a progress bar, each with a mark that needs no colour.
const marks = { done: '✓', failed: '✗', timeout: '✗', lost: '?', canceled: '–', running: '▶', waiting: '○' };
const failures = ['failed', 'timeout', 'lost'];
const stateFilters = [['', 'All'], ['waiting', 'Waiting'], ['running', 'Running'], [failures.join(), 'Failures']];
const periods = [['', 'Last day'], ['7', '7 days'], ['30', '30 days']];

export async function draw(place, parameters, signal) {
  const chosen = Object.fromEntries(['name', 'user', 'mine', 'state', 'days'].map((key) => [key, parameters.get(key) || '']));
  if (!periods.some(([days]) => days === chosen.days)) chosen.days = '';
  // A command is selected when it gets the focus, so that a keyboard can copy it too.
  place.addEventListener('focusin', ({ target }) => { if (target.matches('.copy')) getSelection().selectAllChildren(target); });
  let known = new Map();
  await every(refreshMillis, async () => {
    const caller = await ask('whoami', { signal });
    const anonymous = !caller.user || caller.method === 'noauth2', seesAll = anonymous || caller.roles.includes('admin');
    const mine = !chosen.user && !anonymous && (!seesAll || Boolean(chosen.mine));
    // A name's counts include its older jobs, so its lists do too, unless a period is chosen.
    const since = chosen.name && !chosen.days ? '' : new Date(clusterNow() - (chosen.days || 1) * dayMillis).toISOString();
    const list = (query) => ask('jobs', { query: { job: chosen.name, user: chosen.user, mine: mine || '', since, limit: maxJobs, ...query }, signal });
    const grouped = !chosen.name && !chosen.state;
    let found;
    try {
      found = await list({ state: chosen.state.split(','), group: grouped });
    } catch (error) {
      if (error.code === 'not_found') return update(place, h('h1', {}, 'Jobs'), needsUpgrade(error));
      if (error.status >= 500 && !place.firstChild) update(place, h('h1', {}, 'Jobs'), h('p', {}, `Not available yet: ${error.message}.`));
      throw error;
    }
    // Each request reads all records, so a name's failures are requested again only when its counts change.
    const groups = [], latest = new Map();
    for (const group of found.groups || []) {
      const key = JSON.stringify(group), query = { job: group.name, user: group.user, mine: '', since: '', state: failures, limit: maxFailures };
      latest.set(key, known.get(key) || (count(group.states, failures) ? (await list(query)).jobs : []));
      groups.push({ ...group, jobs: latest.get(key) });
    }
    known = latest;
    const view = { chosen, now: new Date(found.now), showsUsers: !mine && !chosen.user };
    const cards = grouped ? byName(groups, found.jobs).map((group) => card(group, view)) : [];
    // The bar of an opened name counts all its jobs, whichever are listed.
    const whole = chosen.name && await list({ group: true });
    if (whole) cards.push(byName(whole.groups || [], whole.jobs).map((group) => card({ ...group, jobs: [] }, view)));
    const rest = found.jobs.filter((j) => !grouped || !j.name);
    update(place, top(chosen, mine, seesAll && !anonymous), h('div', {},
      found.incomplete && h('p', { class: 'hint' }, 'The leader has changed. Some waiting jobs may be missing for a few seconds.'),
      !seesAll && chosen.user && chosen.user !== caller.user && h('p', { class: 'hint' }, "Only administrators see other people's ended jobs.")),
    h('div', {}, cards),
    rest.length > 0 && h('section', { class: 'card' }, grouped && cards.length > 0 && h('h2', {}, 'Without a name'), jobTable(rest, view, true)),
    !groups.length && !found.jobs.length && nothing(chosen),
    found.omitted && h('p', { class: 'hint' }, `Not shown: ${plural(found.omitted, 'older job')}. Choose a state, or use `, h('code', {}, 'treenode jobs'), '.'));
    // The security policy forbids the attribute "style", but not this.
    for (const part of place.querySelectorAll('.progress span')) part.style.flexGrow = part.dataset.count;
  }, signal);
}

const needsUpgrade = (error) => h('p', { class: 'trouble' }, `There are no records yet: ${error.message}. Upgrade all nodes. Until then, `,
  link('status', {}, 'Status'), ' shows what waits and runs.');

const nothing = ({ name, state, days }) => h('p', {}, name || state ? 'No job matches.'
  : [`No job waits, runs or has ended in the last ${days ? days + ' days' : 'day'}. `, h('code', {}, 'treenode submit -- COMMAND'), ' starts one.']);

const count = (states, wanted = Object.keys(marks)) => sum(wanted.map((state) => states[state] || 0));

// byName adds the names that have too few jobs for the node to count them. The newest name comes first.
function byName(groups, jobs) {
  const small = new Map();
  for (const job of jobs.filter((j) => j.name)) {
    const key = JSON.stringify([job.user, job.name]);
    if (!small.has(key)) small.set(key, { name: job.name, user: job.user, states: {}, jobs: [] });
    const group = small.get(key);
    group.states[job.state] = count(group.states, [job.state]) + 1;
    group.submitted_at = job.submitted_at;
    group.jobs.push(job);
  }
  return [...groups, ...small.values()].sort((a, b) => new Date(b.submitted_at) - new Date(a.submitted_at));
}

function top(chosen, mine, mayChoose) {
  const choice = (title, current, changed) => h('a', { href: address('jobs', { ...chosen, ...changed }), 'aria-current': current ? 'true' : null }, title);
  const filters = (label, choices) => h('nav', { class: 'filters', 'aria-label': label }, choices);
  const choices = (key, all) => all.map(([value, title]) => choice(title, chosen[key] === value, { [key]: value }));
  const whose = chosen.user ? ['of ', h('bdi', {}, chosen.user)] : mine ? 'yours' : "everybody's";
  return h('div', { class: 'top' },
    h('div', {}, h('h1', {}, chosen.name || chosen.user ? link('jobs', { mine: chosen.mine, days: chosen.days }, 'Jobs') : 'Jobs', ' ', h('small', {}, whose))),
    mayChoose && !chosen.name && filters('Owner', [choice('Everybody', !mine && !chosen.user, { mine: '', user: '' }), choice('Mine', mine, { mine: true, user: '' })]),
    filters('State', [choices('state', stateFilters), !stateFilters.some(([state]) => state === chosen.state) && choice(chosen.state, true)]),
    filters('Period', choices('days', periods)));
}

const mark = (state) => h('span', { class: 'mark ' + state, 'aria-hidden': 'true' }, marks[state], ' ');

// card shows the progress of one person's jobs of one name, and some of the jobs.
function card({ name, user, states, jobs }, view) {
  const open = (state, ...children) => link('jobs', { ...view.chosen, name, user, state }, ...children);
  const total = count(states), ended = total - count(states, ['running', 'waiting']), present = Object.keys(marks).filter((state) => states[state]);
  const more = count(states, failures) - jobs.length, progress = `${number(ended)} of ${number(total)} ended`;
  return h('section', { class: 'card' },
    h('div', { class: 'name' }, h('h2', {}, open('', name)), view.showsUsers && h('bdi', {}, user), h('small', {}, progress),
      h('span', { class: 'counts' }, present.map((state) => open(state, mark(state), `${number(states[state])} ${state}`)))),
    h('div', { class: 'progress', role: 'progressbar', 'aria-label': name, 'aria-valuemax': total, 'aria-valuenow': String(ended), 'aria-valuetext': progress },
      present.map((state) => h('span', { class: state, 'data-count': states[state] }))),
    jobs.length > 0 && jobTable(jobs, view, false),
    jobs.length > 0 && more > 0 && h('p', { class: 'hint' }, open(failures.join(), `and ${plural(more, 'more failure')}`)));
}

// jobTable lists jobs, the newest first. Outside a card, a row also needs its job's name and user.
function jobTable(jobs, { chosen, now, showsUsers }, alone) {
  const copy = (words, id) => h('code', { class: 'copy', tabindex: 0 }, command(words, id));
  const below = (...children) => h('small', {}, ...children);
  return table(['Job', 'State', 'Reason', 'Machine', 'Took', 'Log and commands'], jobs.toReversed().map((j) => {
    const live = j.state === 'waiting' || j.state === 'running';
    const [event, time] = j.ended_at ? ['ended', j.ended_at] : j.started_at ? ['started', j.started_at] : ['submitted', j.submitted_at];
    const start = j.expected_start ? `; starts in ${duration(new Date(j.expected_start) - now)}` : '';
    return [
      [h('code', {}, j.id), alone && !chosen.name && j.name && [' ', link('jobs', { ...chosen, name: j.name, user: j.user, state: '' }, j.name)],
        alone && showsUsers && [' ', h('b', {}, j.user)], below(h('bdi', {}, j.command))],
      [h('b', {}, mark(j.state), j.stopping ? 'stopping' : j.state), (j.retried_as || j.dismissed) && below(j.retried_as ? 'retried' : 'dismissed'), j.position && below(`position ${number(j.position)}`),
        j.exit_code > 0 && !j.reason.startsWith('exit code') && below(`exit code ${j.exit_code}`)],
      (j.reason || start) && [h('bdi', { class: failures.includes(j.state) || j.out_of_touch ? 'refused' : null }, j.reason + start), j.state === 'waiting' && j.wants && below(h('bdi', {}, 'wants ' + j.wants))],
      j.machine && h('bdi', {}, j.machine),
      [j.started_at ? duration(new Date(j.ended_at || now) - new Date(j.started_at)) : '–', below(event, ' ', ago(time))],
      [j.log && copy('treenode logs', j.id), j.log && below(h('bdi', {}, j.log)), live && copy('treenode cancel', j.id)],
    ];
  }));
}
