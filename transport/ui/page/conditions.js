// @ts-check
// What a claim remembers of its question, in the words of "treenode claim show".

import { ask, ignore } from './api.js';

/**
 * @typedef {{ name?: string, traits?: string[], any_traits?: string[][], forbidden?: string[], in_tree?: string,
 *   aggregates?: string[], any_aggregates?: string[][], not_aggregates?: string[] }} Group
 * @typedef {Group & { groups?: string[], below?: string, avoid?: string[], in_one?: string, root_traits?: string[],
 *   root_forbidden?: string[], isolate?: boolean, same_subtree?: string[][], empty_groups?: Group[], spread?: string,
 *   gpus?: { model?: string, memory_mib?: number, one_model?: boolean }, splittable?: boolean, side?: string, too_many?: boolean }} Conditions
 * @typedef {{ conditions?: Record<string, Conditions> }} Allocation
 */

/**
 * namesIn reads the names of the providers and aggregates in conditions, by UUID. It omits those that are gone or unreadable.
 * @param {Allocation[]} allocations
 * @param {AbortSignal} signal
 * @returns {Promise<Map<string, string>>}
 */
export async function namesIn(allocations, signal) {
  /** @type {Conditions[]} */
  const all = allocations.flatMap((a) => Object.values(a.conditions || {})).flatMap((c) => [c, ...c.empty_groups || []]);
  const read = (/** @type {string} */ path) => ask(path, { signal }).catch(ignore(404)).catch(ignore(403));
  const providers = new Set(all.flatMap((c) => [c.below, c.in_tree, ...c.avoid || []]).filter(Boolean));
  const named = await Promise.all([...providers].map(async (uuid) => (await read('providers/' + uuid))?.provider));
  if (all.some((c) => c.aggregates || c.any_aggregates || c.not_aggregates)) named.push(...(await read('aggregates'))?.aggregates || []);
  return new Map(named.filter((n) => n?.name).map((n) => [n.uuid, n.name]));
}

/**
 * @param {Conditions} c
 * @param {Map<string, string>} names
 * @returns {string}
 */
function describe(c, names) {
  const name = (/** @type {string | undefined} */ uuid) => uuid && (names.get(uuid) || uuid);
  /** @type {[string, (string | number | undefined)[] | undefined][]} */
  const lists = [
    ['group', c.groups], ['trait', c.traits], ['trait', c.any_traits?.map((any) => any.join(' or '))], ['no trait', c.forbidden],
    ['member of', c.aggregates?.map(name)], ['member of', c.any_aggregates?.map((any) => any.map(name).join(' or '))],
    ['no member of', c.not_aggregates?.map(name)], ['in the tree of', [name(c.in_tree)]], ['below', [name(c.below)]],
    ['not below', c.avoid?.map(name)], ['in one', [c.in_one]], ['root trait', c.root_traits], ['no root trait', c.root_forbidden],
    ['one subtree for', c.same_subtree?.map((groups) => groups.join(' and '))],
    ['group', c.empty_groups?.map((g) => `${g.name} (${describe(g, names) || '-'})`)],
    ['model', [c.gpus?.model]], ['at least', [c.gpus?.memory_mib && `${c.gpus.memory_mib} MiB of GPU memory`]], ['spread over', [c.spread]],
  ];
  return [
    ...lists.flatMap(([words, values = []]) => values.filter(Boolean).map((value) => `${words} ${value}`)),
    c.isolate && 'isolated groups', c.gpus?.one_model && 'all of one model', c.splittable && 'may be split',
    c.too_many && 'too many conditions to remember',
  ].filter(Boolean).join('; ');
}

/**
 * needs returns one line for each class of an allocation that has conditions.
 * @param {Allocation} allocation
 * @param {Map<string, string>} names
 */
export function needs({ conditions = {} }, names) {
  return Object.entries(conditions).map(([cls, c]) => [cls, describe(c, names)]).filter(([, text]) => text).map((line) => line.join(': '));
}

/**
 * isOnSide reports whether an allocation belongs to a side of a migration.
 * @param {Allocation} allocation
 * @param {'source' | 'target'} side
 */
export const isOnSide = ({ conditions = {} }, side) => Object.values(conditions).some((c) => c.side === side);
