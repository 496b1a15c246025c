// Jobs that wait, run or have ended, in one table: the content of "treenode jobs".

import { h, address, ago, amount, clusterNow, duration, link, number, plural, sum, table, update } from './dom.js';
import { ask } from './api.js';
import { keep } from './refresh.js';
import { command } from './command.js';
import { foldByPerson } from './fold.js';

const refreshMillis = 3000;
const dayMillis = 86_400_000;
// The most jobs to list, and the most names.
const maxJobs = 200;
// The most running jobs of sweeps that are looked up, and the most waiting ones.
const maxLookedUp = 1000;
// The most unfinished jobs that are added to a full list of several people.
const maxUnfinished = 5000;

// The states in the order of a progress bar, each with a mark that needs no colour.
const marks = { done: '✓', failed: '✗', timeout: '✗', lost: '?', canceled: '–', running: '▶', waiting: '○' };
const failures = ['failed', 'timeout', 'lost'];
const stateFilters = [['', 'All'], ['waiting', 'Waiting'], ['running', 'Running'], [failures.join(), 'Failures']];
const periods = [['', 'Last day'], ['7', '7 days'], ['30', '30 days']];

export async function draw(place, parameters, signal) {
  const chosen = Object.fromEntries(['id', 'name', 'user', 'mine', 'state', 'days'].map((key) => [key, parameters.get(key) || '']));
  if (!periods.some(([days]) => days === chosen.days)) chosen.days = '';
  // A command is selected when it gets the focus, so that a keyboard can copy it too.
  place.addEventListener('focusin', ({ target }) => { if (target.matches('.copy')) getSelection().selectAllChildren(target); });
  await keep(async () => {
    const caller = await ask('whoami', { signal });
    const anonymous = !caller.user || caller.method === 'noauth2', seesAll = anonymous || caller.roles.includes('admin');
    const mine = !chosen.user && !anonymous && (!seesAll || Boolean(chosen.mine));
    // A name's counts include its older jobs, so its lists do too, unless a period is chosen.
    const job = chosen.id || chosen.name;
    const since = job && !chosen.days ? '' : new Date(clusterNow() - (chosen.days || 1) * dayMillis).toISOString();
    const list = (query) => ask('jobs', { query: { job, user: chosen.user, mine: mine || '', since, limit: maxJobs, ...query }, signal });
    const grouped = !job && chosen.state !== failures.join(); // each failure has its own reason
    let found;
    try {
      found = await list({ state: chosen.state.split(','), group: grouped });
    } catch (error) {
      if (error.code === 'not_found') return update(place, h('h1', {}, 'Jobs'), needsUpgrade(error));
      if (error.status >= 500 && !place.firstChild) update(place, h('h1', {}, 'Jobs'), h('p', {}, `Not available yet: ${error.message}.`));
      throw error;
    }
    const showsUsers = !mine && !chosen.user;
    const unfinished = ['waiting', 'running'].filter((state) => !chosen.state || chosen.state === state);
    if (found.omitted && grouped && showsUsers && unfinished.length) addOmitted(found, await list({ state: unfinished, group: true, limit: maxUnfinished }));
    // The row of an opened name counts all its jobs, whichever are listed below it.
    const whole = chosen.name ? await list({ group: true }) : found;
    const jobsIn = async (state, needed) => (whole.groups?.some(needed) ? await list({ state, limit: maxLookedUp }) : whole).jobs.filter((j) => j.state === state);
    const view = { chosen, now: new Date(found.now), showsUsers, running: await jobsIn('running', (g) => g.states.running), waiting: await jobsIn('waiting', onlyWaits) };
    view.loads = view.running.length ? await loadsByClaim({ user: chosen.user, mine: mine || '' }, signal) : new Map();
    if (chosen.id && found.jobs.length) return update(place, details(found.jobs[0], view));
    const rows = inOrder(grouped ? byName(found) : found.jobs);
    if (chosen.name) rows.unshift(...byName(whole).filter((row) => row.states));
    update(place, top(chosen, mine, seesAll && !anonymous), h('div', {},
      found.incomplete && h('p', { class: 'hint' }, 'The leader has changed. Some waiting jobs may be missing for a few seconds.'),
      !seesAll && chosen.user && chosen.user !== caller.user && h('p', { class: 'hint' }, "Only administrators see other people's ended jobs.")),
    rows.length > 0 && jobTable(grouped && showsUsers ? foldByPerson(rows, onlyWaits) : rows, view),
    !found.groups && !found.jobs.length && nothing(chosen),
    found.omitted > 0 && h('p', { class: 'hint' }, `Not shown: ${plural(found.omitted, 'older job')}. Choose a state, or use `, h('code', {}, 'treenode jobs'), '.'));
    // The security policy forbids the attribute "style", but not this.
    for (const part of place.querySelectorAll('.progress span')) part.style.flexGrow = part.dataset.count;
  }, signal, { interval: refreshMillis });
}

const needsUpgrade = (error) => h('p', { class: 'trouble' }, `There are no records yet: ${error.message}. Upgrade all nodes. Until then, `,
  link('status', {}, 'Status'), ' shows what waits and runs.');

const nothing = ({ id, name, state, days }) => h('p', {}, id || name || state ? 'No job matches.'
  : [`No job is waiting or running, and none has ended in the last ${days ? days + ' days' : 'day'}. `, h('code', {}, 'treenode submit -- COMMAND'), ' starts one.']);

const count = (states, wanted = Object.keys(marks)) => sum(wanted.map((state) => states[state] || 0));

const onlyWaits = ({ state, states }) => (states ? states.waiting && !states.running : state === 'waiting');

// addOmitted adds the jobs of a second list that the first neither lists nor counts.
function addOmitted(found, { jobs }) {
  const sweepOf = ({ user, name }) => JSON.stringify([user, name]);
  const listed = new Set(found.jobs.map((j) => j.id)), counted = new Set(found.groups?.map(sweepOf));
  const added = jobs.filter((j) => !listed.has(j.id) && !counted.has(sweepOf(j)));
  found.jobs = [...added, ...found.jobs];
  found.omitted -= added.length;
}

// loadsByClaim returns the current utilization of each claim's GPUs. It is empty if the status is forbidden or busy.
async function loadsByClaim(query, signal) {
  const { hosts } = await ask('status', { query, signal }).catch((error) => {
    if (error.status !== 403 && error.code !== 'busy') throw error;
    return { hosts: [] };
  });
  const loads = new Map();
  for (const { holder, usage } of hosts.flatMap((host) => host.gpus)) {
    if (holder && usage?.utilization !== undefined && !usage.stale) loads.set(holder.consumer, [...loads.get(holder.consumer) || [], usage.utilization]);
  }
  return loads;
}

// byName returns the sweeps and the single jobs of a list. It adds the sweeps that are too small for the node to count.
function byName({ groups = [], jobs }) {
  const small = new Map();
  for (const job of jobs) {
    const key = JSON.stringify([job.user, job.name || [job.id]]);
    small.set(key, [...small.get(key) || [], job]);
  }
  return [...groups, ...[...small.values()].map((same) => (same.length > 1 ? groupOf(same) : same[0]))];
}

// groupOf sums up jobs as the node does.
function groupOf(jobs) {
  const { name, user, submitted_at } = jobs.at(-1);
  const { position, expected_start } = jobs.filter((j) => j.position).sort((a, b) => a.position - b.position)[0] || {};
  const states = {};
  for (const { state } of jobs) states[state] = count(states, [state]) + 1;
  const measured = jobs.filter((j) => j.gpu_use);
  const weight = (j) => Math.max(1, new Date(j.ended_at) - new Date(j.started_at));
  const gpu_use = measured.length > 0 && {
    mean_utilization: Math.round(sum(measured.map((j) => weight(j) * j.gpu_use.mean_utilization)) / sum(measured.map(weight))),
    peak_memory_mib: Math.max(...measured.map((j) => j.gpu_use.peak_memory_mib)),
  };
  const having = (field) => jobs.filter((j) => j[field]).length;
  return { name, user, jobs, submitted_at, states, position, expected_start, gpu_use, retried: having('retried_as'), out_of_touch: having('out_of_touch'), above_limit: having('above_limit') };
}

// inOrder puts what runs first, then what waits by its place in the queue, and then the rest, the newest first.
function inOrder(rows) {
  const has = (row, state) => row.state === state || row.states?.[state];
  const rank = (row) => (has(row, 'running') ? 0 : has(row, 'waiting') ? row.position || Number.MAX_SAFE_INTEGER : Number.MAX_VALUE);
  return rows.toSorted((a, b) => rank(a) - rank(b) || new Date(b.submitted_at) - new Date(a.submitted_at));
}

function top(chosen, mine, mayChoose) {
  const choice = (title, current, changed) => h('a', { href: address('jobs', { ...chosen, id: '', ...changed }), 'aria-current': current ? 'true' : null }, title);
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

const stateOf = (j) => [mark(j.state), j.stopping ? 'stopping' : j.state, j.retried_as ? ', retried' : j.dismissed && ', dismissed'];

const startOf = ({ position, expected_start: start }, now) => (start ? `starts in ${duration(new Date(start) - now)}` : position && `place ${number(position)}`);

const partOf = (j) => j.part && `${j.part} of ${j.max_parts}`;

const gpusOf = (j) => Number(/(?:^|,)PGPU=(\d+)/.exec(j.wants)?.[1] || 0);

// gpusOfSweep returns how many GPUs a sweep's running jobs have, or else what each job wants, if the list has its jobs.
function gpusOfSweep(jobs, running) {
  if (running.length) return `${number(sum(running.map(gpusOf)))} now`;
  return new Set(jobs.map(gpusOf)).size === 1 && `${number(gpusOf(jobs[0]))} each`;
}

function timeOf(j, now) {
  if (j.state === 'waiting') return startOf(j, now);
  const took = j.started_at && duration(new Date(j.ended_at || now) - new Date(j.started_at));
  return j.ended_at ? [took && `took ${took} `, h('small', {}, ago(j.ended_at))] : `for ${took}`;
}

// gpuUseOf returns the current utilization of a row's running jobs, or else the mean and the peak memory of its ended ones.
function gpuUseOf({ gpu_use: use }, jobs, { loads }) {
  const current = jobs.flatMap((j) => loads.get(j.consumer) || []);
  if (current.length) return `${Math.round(sum(current) / current.length)}% now`;
  return use && `${use.mean_utilization}%, ${amount('MEMORY_MB', use.peak_memory_mib)}`;
}

// clipped shows text that may be cut off, in full on hover.
const clipped = (text, cls) => text && h('bdi', { class: cls, title: text }, text);

function jobCells(j, view) {
  const title = (view.chosen.name ? j.command : j.name || j.command) || '';
  return [
    [link('jobs', { ...view.chosen, id: j.id, name: '', state: '' }, h('code', {}, j.id)), ' ', clipped(title)],
    [stateOf(j), j.part && h('small', {}, ` part ${partOf(j)}`)], gpusOf(j), timeOf(j, view.now), gpuUseOf(j, [j], view), clipped(j.machine),
    clipped(j.reason, failures.includes(j.state) || j.out_of_touch ? 'refused' : null),
  ];
}

function sweepCells(group, view) {
  const { name, user, states } = group;
  const open = (state, ...children) => link('jobs', { ...view.chosen, name, user, state }, ...children);
  const total = count(states), ended = total - count(states, ['running', 'waiting']), present = Object.keys(marks).filter((state) => states[state]);
  const progress = `${number(ended)} of ${number(total)} ended`, start = startOf(group, view.now);
  const [running, waiting] = [view.running, view.waiting].map((jobs) => jobs.filter((j) => j.name === name && j.user === user));
  const parts = [...new Set((running.length ? running : waiting).map(partOf))];
  const remarks = [[group.retried, 'retried'], [group.out_of_touch, 'out of touch'], [group.above_limit, 'above a limit']].filter(([n]) => n);
  return [
    [open('', h('b', { title: name }, name)), ' ', h('small', {}, plural(total, 'job'))],
    h('div', { class: 'progress', role: 'progressbar', title: progress, 'aria-label': name, 'aria-valuemax': total, 'aria-valuenow': String(ended), 'aria-valuetext': progress },
      present.map((state) => h('span', { class: state, 'data-count': states[state] }))),
    gpusOfSweep(waiting.length ? waiting : group.jobs || [], running), start ? 'next ' + start : h('small', {}, 'submitted ', ago(group.submitted_at)),
    gpuUseOf(group, running, view), clipped([...new Set(running.map((j) => j.machine))].sort().join(', ')),
    h('span', { class: 'counts' }, present.map((state) => open(state, mark(state), `${number(states[state])} ${state}`)),
      parts.length === 1 && parts[0] && h('small', {}, `part ${parts[0]}`),
      remarks.map(([n, text]) => h('small', {}, `${number(n)} ${text}`))),
  ];
}

function foldedCells({ user, folded }, view) {
  const jobs = sum(folded.map((row) => row.states?.waiting || 1));
  const start = startOf(folded[0], view.now);
  return [link('jobs', { ...view.chosen, user, state: 'waiting' }, plural(jobs, 'more job')), stateOf({ state: 'waiting' }), '', start && 'next ' + start, '', '', ''];
}

// jobTable has one row for each job, sweep, or person's folded jobs.
function jobTable(rows, view) {
  const withUser = (cells, user) => (view.showsUsers ? cells.toSpliced(1, 0, user) : cells);
  const cellsOf = (row) => (row.folded ? foldedCells : row.states ? sweepCells : jobCells)(row, view);
  return table(withUser(['Job', 'State', '>GPUs', 'Time', 'GPU use', 'Machine', 'Details'], 'User'),
    rows.map((row) => withUser(cellsOf(row), clipped(row.user))));
}

// details shows everything about one job, as "treenode jobs ID" does.
function details(j, view) {
  const copy = (words) => h('code', { class: 'copy', tabindex: 0 }, command(words, j.id));
  const rival = (a) => `${a.user || 'unknown'} (${[a.count > 1 ? plural(a.count, 'job') : a.id, a.name].filter(Boolean).join(', ')})`;
  const running = j.ahead?.running_on ? ` running on ${j.ahead.running_on}` : '';
  const facts = {
    Name: j.name && link('jobs', { name: j.name, user: j.user }, j.name), User: j.user, State: stateOf(j), Part: partOf(j), 'Exit code': j.exit_code, Reason: j.reason,
    Behind: j.ahead && [plural(j.ahead.total, 'job') + running, j.ahead.first.map(rival).join(', ')].filter(Boolean).join(': '),
    Command: j.command, Wants: j.wants, Submitted: ago(j.submitted_at), Time: timeOf(j, view.now), Machine: j.machine,
    'GPU use': gpuUseOf(j, [j], view), Log: j.log && [j.log, copy('treenode logs')], 'To cancel': !j.ended_at && copy('treenode cancel'),
  };
  return [
    h('h1', {}, link('jobs', { mine: view.chosen.mine, days: view.chosen.days }, 'Jobs'), ' ', h('code', {}, j.id)),
    h('dl', {}, Object.entries(facts).filter(([, value]) => value).map(([name, value]) => [h('dt', {}, name), h('dd', {}, value)])),
  ];
}
