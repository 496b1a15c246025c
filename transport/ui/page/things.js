// The counts of things, such as boards, that are free, in use, dirty or resting.

import { h, amount, duration, plural, table } from './dom.js';

/** @typedef {{ dirty?: number, cleaning?: number, failed?: number, resting?: number }} AfterUseCounts */
/** @typedef {AfterUseCounts & { resource_class: string, total: number, free: number, reserved?: number, in_use: number, out_of_service?: number }} ThingCount */

/** @type {[keyof ThingCount, string][]} */
const columns = [
  ['total', 'Total'], ['free', 'Free'], ['reserved', 'Reserved'], ['in_use', 'In use'], ['dirty', 'Dirty'], ['cleaning', 'Being cleaned'],
  ['failed', 'Failed'], ['resting', 'Resting'], ['out_of_service', 'Out of service'],
];
// These columns are left out if they have only zeros.
const optional = ['reserved', 'out_of_service'];

/**
 * thingTable gives each class of things in a status a row.
 * @param {{ things?: ThingCount[], omitted_things?: number }} status
 */
export function thingTable({ things = [], omitted_things: omitted }) {
  if (!things.length) return [];
  const shown = columns.filter(([key]) => !optional.includes(key) || things.some((t) => t[key]));
  return [
    h('h2', {}, 'Things'),
    table(['Class', ...shown.map(([, title]) => '>' + title)], things.map((t) => [t.resource_class, ...shown.map(([key]) => t[key] || 0)])),
    omitted && h('p', { class: 'hint' }, `and ${plural(omitted, 'more class', 'more classes')}`),
  ];
}

/**
 * afterUseList returns a phrase for each count of a shortage that is not zero, such as "2 dirty".
 * @param {AfterUseCounts & { resource_class: string, first_rest_ends?: string, holders_incomplete?: boolean }} shortage
 * @param {Date} now
 * @returns {string[]}
 */
export function afterUseList({ resource_class: cls, dirty, cleaning, failed, resting, first_rest_ends: ends, holders_incomplete: incomplete }, now) {
  const rest = ends ? `resting for ${duration(Math.max(0, Date.parse(ends) - now.getTime()))} or more` : 'resting';
  return Object.entries({ dirty, 'being cleaned': cleaning, 'dirty after a failed cleaning': failed, [rest]: resting })
    .filter(([, n]) => n).map(([state, n]) => `${incomplete ? 'at least ' : ''}${amount(cls, n)} ${state}`);
}
