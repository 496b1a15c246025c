// What changes now, and what was.

import { h, afterUseProject, ago, amount, idList, link, number, plural, providerLink, table, update } from './dom.js';
import { ask, follow, ignore, pause } from './api.js';
import { keep, keepCheckingNode } from './refresh.js';
import { command } from './command.js';

const kept = 200; // changes on the page; older ones go
const providers = 8; // in one line
const before = 50; // so many that were are shown before the first that comes
const together = 200; // milliseconds: changes in quick succession are drawn at once
const historyMillis = 30_000; // rarely, because the node reads its audit log each time

export async function draw(place, parameters, signal) {
  const target = parameters.get('target');
  if (target) return Promise.all([keep(() => past(place, target, signal), signal, { interval: historyMillis }), keepCheckingNode(signal)]);
  // A restarted node may be unable to resume a watch.
  for (let resume = true; !signal.aborted; resume = false) await live(place, resume, signal).catch(ignore(410));
}

async function past(place, target, signal) {
  let answer, records = [];
  do { // a node looks at a part of its audit at a time
    answer = await ask('history', { query: { of: target, limit: kept, after: answer?.next }, signal });
    records = records.concat(answer.records);
  } while (answer.next && !records.length);
  const { next, node, known_since: since } = answer;
  update(place,
    h('h1', {}, 'History', h('small', {}, ' of ', h('code', {}, target.replace(/^project:/, '')))),
    told(records, 'No changes are recorded.'),
    h('p', { class: 'hint' }, `From the audit log of ${node}`, since ? [', which began ', ago(since)] : '', '. ',
      next ? ['Older changes: ', h('code', {}, command('treenode history', target))] : ''),
    h('p', {}, link('changes', {}, 'All changes as they happen')));
}

async function live(place, resume, signal) {
  let missing = '';
  let records = await ask('audit', { query: { limit: before }, signal }).then((a) => a.records, (error) => {
    if (error.status !== 403 && error.status !== 404) throw error;
    missing = error.status === 403 ? 'Your role may not read earlier changes.' : 'This node keeps no audit log of earlier changes.';
    return [];
  });
  const show = () => update(place, h('h1', {}, 'Changes'), h('p', { class: 'hint', role: 'status' }, `New changes appear at the top as they happen. ${missing}`),
    told(records, 'No changes yet.'));
  show();
  let drawn = true;
  for await (const event of follow({ after: resume ? records[0]?.index : '' }, signal)) {
    if (!event.change) continue;
    records = [event.change, ...records].slice(0, kept);
    if (!drawn) continue;
    drawn = false;
    pause(together, signal).then(() => { drawn = true; if (!signal.aborted) show(); });
  }
}

const heads = ['When', 'Who', 'What'];

// told is a table of records, or says that there are none. Notes are left out: they only say that
// the store chose the places of the claim beside them.
function told(records, none) {
  const all = records.filter((r) => !(r.kind === 'change' && String(r.ops) === 'question'));
  return all.length ? table(heads, all.map(row)) : h('p', {}, none);
}

// row tells a change: who, and what became of what.
function row(c) {
  const lines = [...claimsOf(c.changes || [], (c.ops || []).includes('end_holds')), ...othersOf(c.changes || [])];
  const more = lines.length - 8 + (c.more_changes || 0);
  const targets = (c.targets || []).map((t) => t.replace(/^\w+:/, ''));
  return [
    c.time ? ago(c.time) : '', c.user || '–',
    [c.outcome && c.outcome !== 'applied' ? h('div', { class: 'refused' }, `rejected: ${c.outcome.replaceAll('_', ' ')}`) : null,
      lines.length ? lines.slice(0, 8).map((line) => line()) : `${(c.ops || [c.kind]).join(', ').replaceAll('_', ' ')} ${targets.slice(0, 3).join(', ')}`,
      lines.length ? null : targets.length > 3 ? ` and ${number(targets.length - 3 + (c.more_targets || 0))} more` : null,
      lines.length && more > 0 ? h('div', { class: 'hint' }, `and ${plural(more, 'more change')}`) : null],
  ];
}

// claimsOf tells for each consumer what it took or gave back, in one line for all providers of which
// that is the same, such as its GPUs. A line is drawn once it is called: a change may have thousands.
function claimsOf(changes, over) {
  const names = new Map(), projects = new Map(), why = new Map();
  for (const v of changes) {
    if (v.kind === 'consumer' && v.field === 'name') names.set(v.consumer, v.after ?? v.before);
    if (v.kind === 'consumer' && v.field === 'project') projects.set(v.consumer, v.after ?? v.before);
  }
  for (const v of over ? changes : []) {
    if (v.field === 'lease_seconds') why.set(v.consumer, `: its lease was not renewed for ${v.before} s`);
    if (v.field === 'until') why.set(v.consumer, ': its time limit was reached');
  }
  for (const v of changes) {
    if (v.field !== 'type' || projects.get(v.consumer) !== afterUseProject) continue;
    names.set(v.consumer, `a leftover (${v.after ?? v.before})`);
    projects.delete(v.consumer);
    if (why.has(v.consumer)) why.set(v.consumer, v.after ? '' : ': its rest has ended');
  }
  const claims = Map.groupBy(changes.filter((v) => v.kind === 'allocation'), (v) => `${v.consumer} ${v.provider}`);
  const ids = Map.groupBy(changes.filter((v) => v.kind === 'id'), inventoryOf);
  const alike = Map.groupBy(claims.values(), (all) => [all[0].consumer, all.some((v) => ids.has(inventoryOf(v))) && all[0].provider, ...all.map((v) => `${v.class} ${v.before} ${v.after}`)].join());
  return [...alike.values()].map((same) => () => {
    const [all] = same, { consumer } = all[0], shown = same.slice(0, providers).map(([{ name, provider }]) => name || provider);
    const takes = all.every((v) => v.before === undefined), gives = all.every((v) => v.after === undefined);
    const what = all.map((v) => `${v.class} ${takes || gives ? amount(v.class, Number(v.after ?? v.before)) : `${v.before ?? 0} → ${v.after ?? 0}`}${idsNote(ids.get(inventoryOf(v)), takes || gives)}`).join(', ');
    return h('div', {}, link('projects', { consumer }, names.get(consumer) || consumer), projects.has(consumer) ? ` of ${projects.get(consumer)}` : '',
      takes ? ' takes ' : gives ? ' releases ' : ' changes ', h('b', {}, what), takes || gives ? ' of ' : ' on ', same.length > 1 ? 'each of ' : '',
      shown.map((name, i) => [i ? ', ' : '', providerLink(name)]), same.length > shown.length ? ` and ${number(same.length - shown.length)} more` : '', why.get(consumer) || '');
  });
}

/** @typedef {{kind: string, consumer?: string, provider?: string, class?: string, before?: string, after?: string}} Change */

/** @type {(change: Change) => string} a key for the consumer and the inventory that a change concerns */
const inventoryOf = (v) => `${v.consumer} ${v.provider} ${v.class}`;

/**
 * idsNote lists the ids that an allocation has gained or lost.
 * @param {Change[] | undefined} changes
 * @param {boolean} unsigned whether the sentence already says which of the two
 * @returns {string}
 */
function idsNote(changes, unsigned) {
  if (!changes) return '';
  const sign = (v) => (v.after === undefined ? '−' : '+');
  return ` (${idList(changes.map((v) => (unsigned ? '' : sign(v)) + (v.after ?? v.before)))})`;
}

// othersOf tells every other value before and after.
function othersOf(changes) {
  const claiming = new Set(changes.filter((v) => v.kind === 'allocation').map((v) => v.consumer));
  const resized = new Set(changes.filter((v) => v.kind === 'allocation').map(inventoryOf));
  const inClaim = (v) => v.kind === 'allocation' || (v.kind === 'id' && resized.has(inventoryOf(v)));
  return changes.filter((v) => !inClaim(v) && !(v.kind === 'consumer' && claiming.has(v.consumer))).map((v) => () => {
    const named = { provider: 'provider', class_name: 'resource class', trait_name: 'trait' }[v.kind];
    const name = v.after ?? v.before;
    if (named && (v.field || 'name') === 'name' && !(v.before && v.after)) {
      return h('div', {}, v.after ? `new ${named} ` : `${named} `, h('b', {}, v.kind === 'provider' && v.after ? providerLink(name) : name), v.after ? '' : ' was removed');
    }
    if (v.kind === 'cordon') {
      return h('div', {}, providerLink(v.name || v.provider), v.after ? [' is out of service: ', h('b', {}, v.after)] : ' is back in service');
    }
    const of = [v.name || v.provider || v.consumer, v.class, v.field].filter(Boolean).join(' ');
    const change = v.before === undefined ? `+ ${v.after ?? ''}` : v.after === undefined ? `− ${v.before}` : `${v.before} → ${v.after}`;
    return h('div', {}, h('span', { class: 'kind' }, v.kind.replaceAll('_', ' ')), ` ${of} `, h('b', {}, change),
      v.kind === 'id' && [' for ', link('projects', { consumer: v.consumer }, v.consumer)]);
  });
}
