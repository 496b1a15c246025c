// Where does it fit, and if nowhere, why not.

import { h, address, amounts, link, number, plural, providerLink, table, update } from './dom.js';
import { ask, ignore } from './api.js';
import { keep, keepCheckingNode } from './refresh.js';
import { command, commands } from './command.js';
import { complete, matching, providers } from './complete.js';
import { why } from './why.js';

const shown = 20;

// All of it comes from one machine, unless the reader wants it otherwise.
const machine = 'machine';

// The levels of a tree that the form offers. Each stands for a trait, such as CUSTOM_RACK.
const levels = ['rack', 'lab'];

const again = 15_000; // milliseconds: a node counts its flavors no more often

// asks reports whether the form requests anything.
const asks = (parameters) => ['resources', 'gpus', 'model', 'gpu_memory'].some((name) => parameters.get(name));

export async function draw(place, parameters, signal) {
  const names = vocabulary(signal);
  const answer = h('section', { class: asks(parameters) ? 'asked' : null, 'aria-live': 'polite' }), others = h('div');
  place.append(h('h1', {}, 'Where does it fit?'), formOf(parameters, names), answer, others);
  await names.flavors();
  const asked = !asks(parameters) ? keepCheckingNode(signal) : keep(async () => {
    try {
      const { index, parts } = await answerTo(questionOf(parameters, names.known), signal);
      update(answer, parts);
      return { index };
    } catch (error) {
      if (!error.code || error.status >= 500) throw error;
      const level = parameters.get('in_one');
      const unmarked = error.code === 'trait_not_found' && levels.includes(level) && error.value === level;
      update(answer, h('div', { class: 'trouble', role: 'alert' }, unmarked ? levelAdvice(level) : h('p', {}, error.message)));
      return { interval: again }; // an unknown name may be created later
    }
  }, signal);
  const showOthers = async () => update(others, flavors(await names.flavors(), parameters), await unmet(signal));
  await Promise.all([asked, keep(showOthers, signal, { interval: again })]);
}

/**
 * levelAdvice explains how to create a level that no provider has yet.
 * @param {string} level
 * @returns {HTMLElement[]}
 */
function levelAdvice(level) {
  const trait = `CUSTOM_${level.toUpperCase()}`;
  return [
    h('p', {}, `No provider is marked as a ${level}. To mark one, such as ${level}-1:`),
    commands(`treenode trait create ${trait}`, `treenode trait add ${level}-1 ${trait}`),
  ];
}

// vocabulary has the names that the form knows. Each kind is asked for once, when it is needed.
function vocabulary(signal) {
  const once = {};
  const all = (kind, read) => (once[kind] ??= ask(kind, { signal }).then(read));
  const told = {
    known: [],
    async flavors() { return told.known = (await ask('fit', { signal })).flavors; },
    classes: async (text) => matching([...told.known.map((f) => ({ name: f.flavor, hint: 'flavor' })),
      ...await all('resource-classes', ({ names }) => names.map((name) => ({ name, after: '=' })))], text),
    traits: async (text) => matching(await all('traits', ({ names }) => names.map((name) => ({ name }))), text),
    aggregates: async (text) => matching(await all('aggregates', ({ aggregates }) => aggregates.map((a) => ({ name: a.name || a.uuid, hint: plural(a.providers, 'provider') }))), text),
  };
  return told;
}

// countOf returns the text for the number of a flavor that fit.
function countOf(f) {
  if (f.problem) return '–';
  if (f.uncounted) return `${f.at_most ? `at most ${number(f.times)}` : 'unknown'} (not counted: ${f.uncounted})`;
  return (f.exact ? '' : 'at least ') + number(f.times);
}

// flavors tells how many more fit of those that the node was given.
function flavors(all, parameters) {
  if (!all.length) return '';
  return h('section', {}, h('h2', {}, 'How many more fit', ' ', h('small', {}, 'of each flavor, if nothing else is claimed')),
    table(['Flavor', '>Fit', '>In trees', 'Runs out first'], all.map((f) => [
      link('find', { ...Object.fromEntries(parameters), resources: f.flavor }, f.flavor), countOf(f), f.problem ? '' : f.trees, f.problem || f.ends || '',
    ])));
}

function formOf(parameters, names) {
  const field = (name, label, words, more = {}) => {
    const input = h('input', { id: 'find-' + name, name, value: parameters.get(name) || '', ...more });
    const made = h('div', { class: 'field' }, h('label', { for: 'find-' + name }, label), input);
    if (words) complete(input, { words, several: name !== 'below', eager: true });
    return made;
  };
  const choice = (name, label, all) => h('div', { class: 'field' }, h('label', { for: 'find-' + name }, label),
    h('select', { id: 'find-' + name, name }, all.map(([value, text]) => h('option', { value, selected: value === (parameters.get(name) || '') }, text))));
  return h('form', {
    class: 'question',
    onsubmit: (event) => {
      event.preventDefault();
      location.hash = address('find', Object.fromEntries(new FormData(event.target)));
    },
  },
  field('resources', 'Resources, or a flavor', names.classes, { placeholder: 'VCPU=2, MEMORY_MB=4GiB' }),
  field('gpus', 'GPUs of one model', null, { placeholder: 'none', type: 'number', min: 1 }),
  field('model', 'GPU model', null, { placeholder: 'any, or a100' }),
  field('gpu_memory', 'GPU memory', null, { placeholder: 'any, or 40GiB' }),
  field('traits', 'With traits', names.traits, { placeholder: 'any, or !TRAIT' }),
  field('aggregates', 'In aggregates', names.aggregates, { placeholder: 'any' }),
  field('below', 'Below', providers, { placeholder: 'any provider' }),
  choice('in_one', 'On one', [['', machine], ...levels.map((level) => [level, level]), ['tree', 'tree']]),
  choice('prefer', 'Prefer', [['', 'any'], ['pack', 'the fullest'], ['spread', 'the emptiest']]),
  h('button', {}, 'Find'));
}

const split = (text) => (text || '').split(',').map((t) => t.trim()).filter(Boolean);

// questionOf makes the API's question of the form's fields. A flavor stands for all that it
// asks for.
function questionOf(parameters, flavors) {
  const resources = {};
  const { flavor, question: text } = flavors.find((f) => f.flavor === parameters.get('resources')?.trim()) || {};
  const question = text && JSON.parse(text);
  for (const part of flavor ? [] : split(parameters.get('resources'))) {
    const [cls, text] = part.split(/[=:]/).map((t) => t.trim());
    resources[cls.toUpperCase()] = unitsOf(cls.toUpperCase(), text ?? '');
  }
  const traits = split(parameters.get('traits')), aggregates = split(parameters.get('aggregates'));
  const positive = (all) => all.filter((t) => !t.startsWith('!')), negative = (all) => all.filter((t) => t.startsWith('!')).map((t) => t.slice(1));
  const more = { traits: positive(traits), forbidden: negative(traits), aggregates: positive(aggregates), not_aggregates: negative(aggregates) };
  if (question?.query && aggregates.length) throw unclear(`${flavor} is a Placement query, and cannot be combined with aggregates.`);
  const query = question?.query && [question.query, ...traits.map((t) => `required=${encodeURIComponent(t)}`)].join('&');
  const base = question?.groups?.find((g) => !g.name) || { resources };
  const group = { ...base, ...Object.fromEntries(Object.entries(more).map(([key, all]) => [key, [...(base[key] || []), ...all]])) };
  const groups = question?.query ? undefined : [group, ...(question?.groups || []).filter((g) => g.name)];
  const inOne = parameters.get('in_one') || question?.in_one || (question?.query ? undefined : machine); // the Placement API knows no machines
  return { ...question, query, groups, gpus: gpusOf(parameters, question?.gpus, groups), in_one: inOne, below: parameters.get('below') || undefined, prefer: parameters.get('prefer') || undefined, limit: question?.query ? undefined : shown };
}

// gpusOf adds the form's GPU fields to those of a flavor. A model or a size alone means one GPU, unless
// the resources have PGPU. GB means GiB, as in the names of GPUs.
function gpusOf(parameters, base, groups) {
  const [count, model, memory] = ['gpus', 'model', 'gpu_memory'].map((name) => parameters.get(name)?.trim());
  if (!count && !model && !memory) return base;
  if (count && !/^[1-9]\d*$/.test(count)) throw unclear(`"${count}" is not a number of GPUs.`);
  const [, size, unit] = /^(\d+(?:\.\d+)?)\s*([mgt])i?b?$/i.exec(memory || '') || [];
  if (memory && !size) throw unclear(`"${memory}" is not a size with a unit, such as 40GiB.`);
  const counted = !groups || groups.some((g) => g.resources?.PGPU);
  return {
    count: Number(count) || base?.count || (counted ? undefined : 1), model: model || base?.model,
    memory_mib: size ? unitsOf('MEMORY_MB', `${size}${unit}iB`) : base?.memory_mib,
  };
}

const unclear = (message) => Object.assign(new Error(message), { code: 'invalid' });

// unitsOf reads an amount as people write it. Placement's MB and GB are 2^20 and 2^30 bytes;
// what is asked for is rounded up.
export function unitsOf(cls, text) {
  const [, digits, letter, binary] = /^([\d.]+)\s*([kmgtp]?)(i?)b?$/i.exec(text.replaceAll('_', '')) || [];
  const unit = cls.endsWith('_MB') ? 2 ** 20 : cls.endsWith('_GB') ? 2 ** 30 : 1;
  const power = ' kmgtp'.indexOf((letter || ' ').toLowerCase());
  const n = Number(digits) * (letter ? (binary ? 1024 : 1000) ** power / unit : 1);
  if (digits === undefined || !(n > 0) || (letter && unit === 1) || (!letter && !Number.isInteger(n))) {
    throw unclear(`"${text}" is not an amount of ${cls}: write ${cls}=2${unit > 1 ? ' or, with a unit, 4GiB' : ''}.`);
  }
  return Math.ceil(n);
}

async function answerTo(question, signal) {
  const found = await ask('candidates', { body: question, signal });
  const { index, candidates } = found, place = question.in_one || 'tree';
  if (!candidates.length) return { index, parts: why(await ask('explain', { body: question, signal }), place) };
  const { fittings: [fit] } = await ask('fit', { body: { questions: [{ ...question, limit: undefined, prefer: undefined }] }, signal });
  const ends = fit.ends ? `, then ${fit.ends} runs out` : '';
  const parts = [
    h('h2', {}, `It fits ${fit.exact ? '' : 'at least '}${plural(fit.times, 'time')}`, ' ', h('small', {}, `on ${plural(fit.trees, place)}${ends}`)),
    table(['', 'Provider', 'Takes', 'Free now'], candidates.flatMap((c, i) => alike(c.allocations).map((all, j) => [
      j ? '' : String(i + 1), all.map((a, n) => [n ? ', ' : '', providerLink(a.name)]),
      amounts(all[0].resources) + (all.length > 1 ? ' each' : '') + (all[0].gpu ? `, ${all[0].gpu}` : ''), amounts(all[0].free) + (all.length > 1 ? ' each' : ''),
    ]))),
    found.complete ? '' : h('p', { class: 'hint' }, `Only the first ${shown} results are shown.`),
    h('p', {}, 'To claim the first:'),
    commands(command('treenode claim new', ...candidates[0].allocations.map((a) => a.name + ':' + Object.entries(a.resources).map(([cls, n]) => `${cls}=${n}`).join(',')))),
    remarks(candidates[0]),
  ];
  return { index, parts };
}

// alike puts allocations together that take the same of as much, such as those of eight GPUs.
const alike = (allocations) => [...Map.groupBy(allocations, (a) => JSON.stringify([a.resources, a.free, a.gpu])).values()];

// remarks are what people should know of an answer: it may be on two machines, or without the
// devices whose trait was asked for.
function remarks({ apart, allocations, untaken = [] }) {
  return [
    apart ? apartNote(apart, allocations.flatMap((a) => Object.keys(a.resources))) : '',
    untaken.map((u) => h('p', {}, providerLink(u.provider), ` has ${u.traits}, but this result takes nothing from it: add ${u.class}=1 if you need it.`)),
  ];
}

/**
 * isGenericClass reports whether a class also occurs outside computers. It must agree with machinemark.IsGenericClass.
 * @param {string} cls
 * @returns {boolean}
 */
const isGenericClass = (cls) => cls.startsWith('CUSTOM_') || cls === 'IPV4_ADDRESS' || cls === 'DISK_GB';

/**
 * apartNote warns that a result spans several branches of a tree. It advises the machine mark only for
 * computers, because two things that have it never fit together.
 * @param {{in: string, branches: string[]}} apart
 * @param {string[]} classes the classes of the result
 * @returns {HTMLElement}
 */
function apartNote(apart, classes) {
  const count = apart.branches.length;
  const inOne = 'To keep things in one place, choose rack or lab under "On one". The command\'s --in-one takes any trait.';
  if (classes.every(isGenericClass)) return h('p', {}, `This result spans ${count} branches of `, providerLink(apart.in), `. ${inOne}`);
  const advice = classes.some(isGenericClass) ? `${inOne} Only if all of these are computers, mark them:` : 'To mark them:';
  return h('div', {},
    h('p', {}, 'No machine is marked in ', providerLink(apart.in), `, so this result may span ${count} machines. ${advice}`),
    commands(...apart.branches.map((name) => command('treenode trait add', name, 'COMPUTE_NODE'))));
}

// unmet lists what schedulers asked this node for in vain.
async function unmet(signal) {
  const { questions } = await ask('unmet', { signal }).catch(ignore(403, { questions: [] }));
  if (!questions.length) return '';
  return h('section', {}, h('h2', {}, 'Requests that found nothing', ' ', h('small', {}, 'from Placement clients of this node')),
    questions.slice(0, shown).map((q) => h('details', {},
      h('summary', {}, new Date(q.at).toLocaleString(), ' ', h('code', {}, q.query)),
      h('p', { class: 'hint' }, q.global_request || q.request),
      q.explanation ? why(q.explanation) : 'No explanation is available.')));
}
