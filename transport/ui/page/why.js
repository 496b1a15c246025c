// Why something does not fit, and what would help.

import { h, ago, amount, link, plural, providerLink, table } from './dom.js';
import { nameOf } from './devices.js';
import { causeOf } from './outage.js';

// why tells what is in the way. place is what has to have all of it: a machine, a tree or a rack.
export function why(e, place = 'tree') {
  const places = (n) => plural(n, place);
  const verdicts = [[e.taken, 'taken'], [e.out_of_service, 'out of service'], [e.never, 'could never fit it']].filter(([n]) => n);
  const helps = e.conditions.flatMap((c) => [
    c.lower_trees ? `${c.detail} ${amount(c.detail, c.lower)} instead of ${amount(c.detail, c.amount)}: ${places(c.lower_trees)}` : null,
    c.without ? `without "${conditionOf(c)}": ${places(c.without)}` : null,
  ]).filter(Boolean);
  return [
    h('h2', {}, 'Nothing fits', ' ', h('small', {}, e.trees ? `on any of ${places(e.trees)}${verdicts.length ? ': ' : ''}${verdicts.map(([n, what]) => `${n} ${what}`).join(', ')}` : 'because there are no providers to search')),
    e.cut ? h('p', { class: 'hint' }, 'The search stopped at its limit, so these counts are too low.') : '',
    e.gpu_models ? h('p', {}, `No GPU matches. There are: ${e.gpu_models.map((m) => `${m.count} × ${m.name || 'unknown model'}`).join(', ')}.`) : '',
    e.nearest.length ? table(['Nearest', 'Obstacle', 'Held by'], e.nearest.map((m) => [
      providerLink(m.name), m.lacks.map((l, i) => [i ? '; ' : '', ...lackOf(l, m, e.conditions[l.condition])]), m.lacks.map((l) => heldOf(l, e.conditions[l.condition])),
    ])) : '',
    e.elsewhere ? h('p', {}, `It fits on ${places(e.elsewhere)} elsewhere.`) : '',
    e.apart ? h('p', {}, `It fits in ${plural(e.apart, 'tree')} if it may span several ${place}s.`) : '',
    helps.length ? h('div', {}, h('h3', {}, 'One of these changes is enough'), h('ul', {}, helps.map((t) => h('li', {}, t)))) : '',
    conditions(e, place),
  ];
}

// conditions are what each part of the question leaves, up to the first that leaves nothing.
function conditions(e, place) {
  const end = e.conditions.findIndex((c) => c.trees === 0);
  const counted = end < 0 ? e.conditions : e.conditions.slice(0, end + 1);
  const rest = e.conditions.slice(counted.length).filter((c) => c.kind !== 'together');
  return h('details', {}, h('summary', {}, 'Matches after each condition'),
    table(['Condition', `>${place[0].toUpperCase()}${place.slice(1)}s left`, '>Providers left'], counted.map((c) => [conditionOf(c), c.trees, c.kind === 'together' ? '' : c.providers])),
    rest.length ? h('p', { class: 'hint' }, `Nothing is left to check for ${rest.map(conditionOf).join(', ')}.`) : '');
}

function conditionOf(c) {
  const words = {
    class: 'has the class', traits: 'trait', forbidden_traits: 'without', aggregates: 'in', forbidden_aggregates: 'not in',
    in_tree: 'in the tree of', root_traits: 'root with', service: 'in service', together: 'all conditions together',
    gpu_usable: 'usable GPUs', gpu_model: 'GPU model', gpu_memory: 'GPU memory', gpu_not_mig: 'GPUs other than MIG instances', gpu_one_model: 'GPUs of one model',
  };
  const text = c.kind === 'capacity' ? `${c.detail} ${amount(c.detail, c.amount)}` : `${words[c.kind] || c.kind} ${c.detail || ''}`.trim();
  return c.group ? `${text} for ${c.group}` : text;
}

// lackOf tells what a provider lacks; most is what it would have if nobody held anything.
function lackOf(lack, miss, c) {
  const on = lack.name && lack.name !== miss.name ? `${lack.name}: ` : '';
  if (lack.outage) return [on, ...causeOf(lack.outage, lack.name)];
  if (c.kind.startsWith('gpu_')) return [`${on}${conditionOf(c)}: has ${lack.most || 'none'}`];
  if (lack.sibling) return [`${on}not ${conditionOf(c)} (${lack.sibling} matches, but has none of the requested classes)`];
  if (!lack.missing) return [`${on}not ${conditionOf(c)}`];
  const has = (n) => (n ? amount(c.detail, n) : 'none');
  return [`${on}${conditionOf(c)}, has ${lack.most ? `${has(lack.most)} at most` : `${has(lack.free)} free`}`];
}

// heldOf tells who has what is missing, and since when.
function heldOf({ holders = [], more_holders: more, holders_incomplete: incomplete }, c) {
  return [...holders.map((o) => h('div', {}, link('projects', { consumer: o.consumer }, o.state || nameOf(o)), ` ${c.detail} ${amount(c.detail, o.amount)}`,
    o.on?.length ? ` on ${o.on.slice(0, 3).join(', ')}${o.on.length > 3 ? ', …' : ''}` : '', o.since ? [', claimed ', ago(o.since)] : '')),
  more ? h('div', { class: 'hint' }, `and ${incomplete ? 'at least ' : ''}${plural(more, 'more consumer')}`) : ''];
}
