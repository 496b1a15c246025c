// Who has it: projects with what they hold, then the claims of one.

import { h, address, ago, amount, amounts, ends, idList, isLeftover, labelOf, link, number, personOf, plural, providerLink, table, update } from './dom.js';
import { ask, Refused } from './api.js';
import { isOnSide, namesIn, needs } from './conditions.js';
import { keep } from './refresh.js';

const page = 200;
// A table has no more columns for classes than that; the rest is told in words.
const columns = 8;

export async function draw(place, parameters, signal) {
  const consumer = parameters.get('consumer'), project = parameters.get('project');
  await keep(async () => {
    if (consumer) return one(place, consumer, signal);
    if (project) return of(place, project, parameters.get('after') || '', signal);
    return all(place, parameters.get('order') || '', signal);
  }, signal);
}

async function all(place, order, signal) {
  const [{ usages, complete, index }, limits] = await Promise.all([ask('usage', { body: { by: ['project'] }, signal }), limitsOf('', signal)]);
  const classes = commonest([...usages.map((u) => u.resources), ...limits.values()]);
  const by = (u) => (order ? u.resources[order] || 0 : u.consumers);
  const sorted = order ? [...usages].sort((a, b) => by(b) - by(a)) : usages;
  update(place, h('h1', {}, 'Projects', ' ', usages.length ? h('small', {}, number(usages.length)) : ''),
    usages.length ? table([{ title: 'Project' }, { title: '>Consumers', to: address('projects'), sorted: !order },
      ...classes.map((c) => ({ title: '>' + c, to: address('projects', { order: c }), sorted: c === order }))], sorted.map((u) => [
      link('projects', { project: u.project }, u.project), u.consumers, ...classes.map((c) => share(c, u.resources[c] || 0, limits.get(u.project)?.[c])),
    ])) : h('p', {}, 'There are no claims.'),
    complete ? '' : h('p', { class: 'hint' }, `Only the first ${number(usages.length)} projects are shown.`));
  return { index };
}

// limitsOf has what projects may hold, by project and class: of one, or of all for an empty one.
async function limitsOf(project, signal) {
  const { limits } = await ask('limits', { query: { project, limit: 10000 }, signal });
  const all = new Map();
  for (const l of limits) all.set(l.project, { ...all.get(l.project), [l.resource_class]: l.limit });
  return all;
}

// share is what a project holds of a class, with its limit if it has one.
const share = (cls, held, limit) => (limit === undefined ? (held ? amount(cls, held) : '') : `${amount(cls, held)} (limit ${amount(cls, limit)})`);

// commonest are the classes that most have some of, in order of their names.
function commonest(all) {
  const count = new Map();
  for (const resources of all) for (const cls of Object.keys(resources)) count.set(cls, (count.get(cls) || 0) + 1);
  return [...count.keys()].sort((a, b) => count.get(b) - count.get(a)).slice(0, columns).sort();
}

async function of(place, project, after, signal) {
  const [{ consumers, next, index }, { usages: [held] }, limits] = await Promise.all([
    ask('consumers', { query: { project, limit: page, after }, signal }), ask('usage', { body: { by: ['project'], project }, signal }),
    limitsOf(project, signal),
  ]);
  const most = Object.entries(limits.get(project) || {}).map(([cls, limit]) => `${cls} ${share(cls, held?.resources[cls] || 0, limit)}`);
  update(place,
    h('p', { class: 'crumbs' }, link('projects', {}, 'all'), ' / ', project),
    h('h1', {}, project, ' ', held ? h('small', {}, plural(held.consumers, 'consumer')) : ''),
    held ? h('p', {}, 'It holds ', h('strong', {}, amounts(held.resources)), '.') : h('p', {}, 'It holds nothing.'),
    most.length ? h('p', {}, 'Classes with a limit: ', h('strong', {}, most.join(', ')), '.') : '',
    consumers.length ? holdings(consumers) : '',
    next ? h('p', {}, link('projects', { project, after: next }, `The next ${page}`)) : '',
    h('p', {}, link('changes', { target: 'project:' + project }, 'History')));
  return { index, about: { project } };
}

// holdings is a table of consumers and what they hold, with their projects where these differ.
export function holdings(consumers, projects = false) {
  const sums = consumers.map((c) => {
    const sum = {};
    for (const a of c.allocations) for (const [cls, n] of Object.entries(a.resources)) sum[cls] = (sum[cls] || 0) + n;
    return sum;
  });
  const classes = commonest(sums), ending = consumers.some((c) => c.until || c.lease_seconds);
  return table(['Consumer', ...classes.map((c) => '>' + c), ...(projects ? ['Project'] : []), 'User', 'Type', 'Claimed', ...(ending ? ['Ends'] : [])], consumers.map((c, i) => [
    link('projects', { consumer: c.uuid }, labelOf(c, c.uuid) || c.uuid), ...classes.map((cls) => holding(c, cls, sums[i][cls])),
    ...(projects ? [link('projects', { project: c.project }, c.project)] : []), isLeftover(c) ? '' : personOf(c), c.type, ago(c.created_at), ...(ending ? [ends(c)] : []),
  ]));
}

/**
 * holding is what a consumer has of a class: its ids, or else the amount.
 * @param {{allocations: {ids?: Record<string, string[]>}[]}} consumer
 * @param {string} cls
 * @param {number} [total] the amount on all providers
 * @returns {string}
 */
function holding({ allocations }, cls, total) {
  const ids = allocations.flatMap((a) => a.ids?.[cls] || []);
  if (ids.length) return idList(ids, total, 3);
  return total ? amount(cls, total) : '';
}

// consumerOf reads a consumer by its name or UUID.
export function consumerOf(name, signal) {
  return ask('consumers/' + encodeURIComponent(name), { signal }).catch((error) => {
    if (error.status !== 400 && error.status !== 404) throw error;
    throw new Refused(404, { message: `There is no consumer named ${name}.` });
  });
}

async function one(place, name, signal) {
  const { consumer: c, index } = await consumerOf(name, signal);
  const names = await Promise.all(c.allocations.map((a) => ask('providers/' + a.provider, { signal }).then((p) => p.provider.name)));
  const inConditions = await namesIn(c.allocations, signal);
  const lines = c.allocations.map((a) => needs(a, inConditions));
  const hasNeeds = lines.some((of) => of.length);
  const [source, target] = ['source', 'target'].map((side) => names.filter((_, i) => isOnSide(c.allocations[i], side)).join(', '));
  update(place,
    h('p', { class: 'crumbs' }, link('projects', {}, 'all'), ' / ', link('projects', { project: c.project }, c.project), ' / ', labelOf(c, c.uuid) || c.uuid),
    h('h1', {}, c.name || 'Consumer', ' ', h('small', {}, h('code', {}, c.uuid))),
    h('p', {}, isLeftover(c) ? `${c.type}, left ` : `${c.type} of user ${personOf(c)}, claimed `, ago(c.created_at), `, on ${plural(c.allocations.length, 'provider')}`, c.until || c.lease_seconds ? ['; it ends ', ends(c)] : ''),
    source && target ? h('p', {}, `It migrates from ${source} to ${target}.`) : null,
    table(['Provider', 'Holds', ...hasNeeds ? ['Needs'] : []], c.allocations.map((a, i) => [
      providerLink(names[i]), amounts(a.resources, a.ids), ...hasNeeds ? [lines[i].map((line) => h('div', {}, line))] : []])),
    h('p', {}, link('changes', { target: c.uuid }, 'History')));
  return { index, about: { consumer: c.uuid } };
}
