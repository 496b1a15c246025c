// The devices of hosts as boxes: each GPU, and who has it.

import { amount, labelOf, link, natural, number, sum } from './dom.js';
import { shorter } from './groups.js';

// So many boxes in one are a picture still.
const most = 64;

// isMeasured tells classes whose units are no things of their own, however few there are, as those of
// memory, from devices.
export const isMeasured = (cls) => /CPU$|CORE$|THREAD$|_\d*[KMG]B$|_PER_SEC$/.test(cls);

// cellsOf returns what a host's box is made of: a cell for each unit where these are few, as of
// GPUs, or for each device. One cell says no more than the host's own box: then there are none. A
// cell is { device, all, used, free, share, unit, holders }, with what is written in it: titles, the
// longest first, and words.
export function cellsOf(host, devices, cls) {
  const having = devices.filter((d) => d.capacity > 0);
  const apart = !isMeasured(cls) && sum(having.map((d) => d.capacity)) <= most && having.every((d) => d.used <= d.capacity);
  const titles = having.map((d) => titleOf(d.name, host)), shorts = shorter(titles);
  const cells = having.flatMap((d, i) => {
    const cell = (all, used, holders) => {
      const made = { device: d.name, titles: [titles[i], shorts[i]], all, used, free: d.out_of_service ? 0 : all - used, share: used / all, unit: apart, holders, out: d.out_of_service };
      return { ...made, words: wordsOf(cls, made) };
    };
    const holders = [...d.holders || []].sort((a, b) => natural.compare(nameOf(a), nameOf(b)));
    if (!apart) return [cell(d.capacity, d.used, holders)];
    const held = holders.flatMap((o) => Array.from({ length: o.amount }, () => [{ ...o, amount: 1 }]));
    return Array.from({ length: d.capacity }, (_, n) => cell(1, n < d.used ? 1 : 0, held[n] || []));
  });
  return cells.length > 1 || cells[0]?.unit ? cells : [];
}

// titleOf is a device's name without that of its host: gpu-3 of host-1-gpu-3, and nothing where the
// host has it itself.
function titleOf(name, host) {
  if (name === host) return '';
  return (name.startsWith(host) && name.slice(host.length).replace(/^[-_./: ]+/, '')) || name;
}

// wordsOf tell who has something, and what is free.
function wordsOf(cls, { unit, free, used, holders, out }) {
  const who = namesOf(holders);
  if (unit && used) return who || 'taken';
  const rest = out ? 'out of service' : unit ? 'free' : `${amount(cls, free)} free`;
  return [rest, who].filter(Boolean).join(' · ');
}

const namesOf = (holders) => holders.map(nameOf).join(', ');

// heldBy adds up who holds how much of some devices, those first that hold most.
export function heldBy(devices) {
  const all = new Map();
  for (const o of devices.flatMap((d) => d.holders || [])) {
    const known = all.get(o.consumer);
    if (known) known.amount += o.amount;
    else all.set(o.consumer, { ...o });
  }
  return [...all.values()].sort((a, b) => b.amount - a.amount);
}

// nameOf is what a holder is called. Most of OpenStack's have only a UUID, whose beginning tells them
// apart.
export const nameOf = (holder) => labelOf(holder, holder.consumer) || holder.consumer.slice(0, 8) + '…';

// holders are links to the first of those who hold something.
export function holders(all) {
  const shown = all.slice(0, 3).map((o, i) => [i ? ', ' : '', link('projects', { consumer: o.consumer }, nameOf(o))]);
  return [shown, all.length > shown.length ? ` and ${number(all.length - shown.length)} more` : ''];
}
