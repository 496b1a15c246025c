// How full is it, and what is where: all trees as a map, then down to one provider.

import { h, address, amount, link, natural, number, percent, plural, providerLink, sum, table, taken, update } from './dom.js';
import { ask, ignore } from './api.js';
import { Refresher } from './refresh.js';
import { among, best, waysOf } from './groups.js';
import { TreeMap } from './treemap.js';
import { causeOf } from './outage.js';
import { smallTree } from './branches.js';
import { Outline } from './outline.js';
import { describe, emptyStore } from './provider.js';
import { cellsOf, heldBy, holders, isMeasured, nameOf } from './devices.js';

// A list beside the map has this many rows: it is for reading, the map for looking.
const listed = 50;
// So many hosts are shown with their devices, if each has that many pixels of the window.
const pictured = 256, roomy = 4000;

export async function draw(place, parameters, signal) {
  const at = parameters.get('at') || '';
  const about = h('div'), head = h('div'), map = mapOf(signal), missing = h('div'), lists = h('div', { class: 'lists' });
  const refresher = new Refresher(), addressOf = (name) => address('capacity', { at: name });
  const outline = new Outline(addressOf, () => refresher.now());
  const below = h('section', { hidden: true }, h('h2', {}, 'Below it'), outline.element), claims = h('div');
  place.append(about, head, map.shown, missing, lists, below, claims);
  const to = (changed) => address('capacity', { ...Object.fromEntries(parameters), ...changed });
  await refresher.run(at ? showProvider : showStore, signal);

  async function showStore() {
    const overview = await ask('overview', { query: { open: true }, signal });
    await show(overview);
    return { index: overview.index };
  }

  // A small subtree is shown as an outline, and a large one as a map.
  async function showProvider(signal) {
    const p = await describe(at, addressOf, signal);
    const outlined = p.descendants > 0 && p.descendants <= smallTree;
    if (outlined) {
      await outline.load(p.name, signal);
      outline.draw();
    }
    below.hidden = !outlined;
    update(about, p.facts);
    await show(outlined ? { names: [] } : p.overview);
    update(claims, p.claims, link('trees', { at: p.name }, 'Show in Trees'));
    return { index: p.index, about: { below: p.uuid } };
  }

  async function show(overview) {
    if (!overview.names.length) {
      update(head, at ? '' : emptyStore());
      map.draw([], undefined);
      update(lists);
      return;
    }
    const ways = waysOf(overview);
    const [within, only, gone] = lookedInto(parameters.get('in'), ways);
    const column = new Map(overview.classes.map((c) => [c.class, c]));
    const places = [...overview.names.keys()].filter((i) => !within || within.of[i] === only);
    const classes = overview.classes.map((c) => ({
      class: c.class, all: total(c.capacity, places), taken: total(c.used, places), having: places.reduce((n, i) => n + (c.capacity[i] > 0), 0),
    })).filter((c) => c.having);
    const wanted = parameters.get('class');
    const chosen = classes.find((c) => c.class === wanted) || likely(classes);
    const cls = chosen?.class;
    const { capacity, used } = column.get(cls) || {};
    const items = places.map((i) => itemOf(overview.names[i], i, capacity?.[i] || 0, used?.[i] || 0, overview.sizes[i]));
    const outages = new Map((overview.outages || []).map((o) => [o.at, o]));
    for (const item of outages.size ? items : []) {
      const out = outages.get(item.place);
      if (out?.providers >= item.providers) Object.assign(item, { out, free: 0 });
    }
    const known = cls && await addDevices(items.filter((i) => i.all), cls, signal);
    const by = parameters.get('by') || '';
    const choice = among(ways.filter((w) => w !== within), items);
    const way = by === 'none' ? undefined : choice.find((w) => w.id === by) || best(choice, items);
    const groups = groupsOf(items, way);

    update(head,
      within ? h('p', { class: 'crumbs' }, h('a', { href: to({ in: '' }) }, at || 'all'), ' / ', only) : null,
      h('h1', {}, only || (at ? `Below ${at}` : 'Capacity'), ' ', h('small', {}, plural(total(overview.sizes, places) + (within ? 0 : (overview.places || []).length), 'provider'))),
      gone ? h('p', { class: 'hint' }, `There is no group ${gone}. Showing all providers.`) : null,
      classes.length ? null : h('p', {}, 'Nothing here has an inventory yet.'),
      wanted && cls !== wanted && cls ? h('p', { class: 'hint' }, `No provider here has ${wanted}. Showing ${cls} instead.`) : null,
      h('nav', { class: 'classes', 'aria-label': 'Resource classes' }, classes.map((c) => h('a', { href: to({ class: c.class }), 'aria-current': c === chosen ? 'true' : null },
        h('strong', {}, c.class), h('meter', { min: 0, max: Math.max(c.all, 1), high: 0.9 * Math.max(c.all, 1), value: c.taken, 'aria-hidden': 'true' }),
        h('span', {}, `${percent(c.taken, c.all)} of ${amount(c.class, c.all)} taken`)))),
      chosen && choice.length ? h('label', { class: 'by' }, 'Groups ', h('select', { id: 'by', onchange: (e) => { location.hash = to({ by: e.target.value }); } },
        choice.map((w) => h('option', { value: w.id, selected: w === way }, `by ${w.by}: ${w.examples.join(', ')}${w.count > 2 ? ', …' : ''} (${number(w.count)})`)),
        h('option', { value: 'none', selected: !way }, 'none'))) : null);
    const zoom = (group) => (way.by === 'place' ? address('capacity', { at: group.name, class: wanted }) : to({ in: `${way.id}:${group.name}`, by: '' }));
    map.draw(groups, chosen, ({ group, item, cell }) => { location.hash = item ? address('trees', { at: cell?.device || item.name }) : zoom(group); });
    const none = cls ? items.filter((i) => !i.all) : [];
    update(missing, none.length && none.length < items.length ? h('p', { class: 'hint' }, `Not on the map, as ${none.length > 1 ? 'they have' : 'it has'} no ${cls}: `,
      none.length > 5 ? plural(none.length, 'provider') : none.map((i, n) => [n ? ', ' : '', providerLink(i.name)])) : null);
    update(lists, groups.length > 1 ? listOf(groups.filter((g) => g.name), way.by === 'aggregate' ? 'Aggregate' : 'Group', cls, zoom) : null,
      listOf(items, 'Provider', cls, (i) => address('trees', { at: i.name }), known),
      overview.omitted ? h('p', { class: 'hint' }, `Not shown: ${plural(overview.omitted, 'more provider')}.`) : null);
  }

  // listOf has what a map can't: order, words, and a way for the keyboard.
  function listOf(all, what, cls, toOne, known) {
    const full = parameters.get('order') === 'full';
    const sorted = [...all].sort((a, b) => (full ? b.share - a.share || b.all - a.all : b.free - a.free) || a.place - b.place).slice(0, listed);
    const groups = what !== 'Provider';
    return h('section', {},
      h('div', { class: 'tools' }, h('h2', {}, `${what}s, ${full ? 'the fullest' : 'the most free'} first`), h('a', { id: 'order-' + what, href: to({ order: full ? '' : 'full' }) }, full ? 'Most free first' : 'Fullest first')),
      table([what, ...(cls ? ['Usage', '>Free', '>Capacity'] : []), ...(groups ? ['>Providers'] : []), ...(known ? ['Held by'] : [])], sorted.map((i) => [
        [h('a', { href: toOne(i) }, i.name), i.out ? h('small', {}, ' ', causeOf(i.out, i.name)) : ''],
        ...(cls ? [i.all ? taken(cls, i.used, i.all) : 'has none', i.all ? amount(cls, i.free) : '', i.all ? amount(cls, i.all) : ''] : []),
        ...(groups ? [i.providers] : []), ...(known ? [i.holders ? holders(i.holders) : ''] : []),
      ])),
      all.length > listed ? h('p', { class: 'hint' }, `Showing ${listed} of ${number(all.length)}.`) : null);
  }
}

// addDevices asks what the boxes that have room for it are made of, and returns whether anybody is
// known to hold something. On a large map that is nothing.
async function addDevices(items, cls, signal) {
  const room = Math.min(pictured, innerWidth * innerHeight / roomy);
  if (!items.length || items.length > room) return false;
  const { devices } = await ask('overview', { body: { of: items.map((i) => i.name), class: cls }, signal }).catch(ignore(404, { devices: [] })); // a host was just removed
  for (const [place, of] of Map.groupBy(devices, (d) => d.in)) {
    const item = items[place];
    item.holders = heldBy(of);
    item.cells = cellsOf(item.name, of, cls);
    if (!item.out) item.free -= sum(of.map((d) => (d.out_of_service ? d.capacity - d.used : 0)));
  }
  return items.some((i) => i.holders?.length);
}

const total = (column, places) => places.reduce((all, i) => all + column[i], 0);

// likely is the class that people ask about first: one that most have, of those the scarcest, and
// devices rather than processors and memory, even if only every other host has some.
function likely(classes) {
  const most = Math.max(...classes.map((c) => c.having));
  return classes.filter((c) => c.having >= most * (isMeasured(c.class) ? 0.9 : 0.5))
    .sort((a, b) => isMeasured(a.class) - isMeasured(b.class) || b.taken / b.all - a.taken / a.all || a.all - b.all)[0];
}

// lookedInto reads which group is looked into: a way to group, and the group's name. Where nothing
// is in it, that name comes last.
function lookedInto(text, ways) {
  const [id, ...rest] = (text || '').split(':');
  const way = ways.find((w) => w.id === id), name = rest.join(':');
  return way?.of.includes(name) ? [way, name] : [undefined, '', name];
}

const itemOf = (name, place, all, used, providers) => ({
  name, place, providers, all, used, free: all - used, size: all, share: all ? used / all : 0,
});

function groupsOf(items, way) {
  const groups = [];
  for (const [name, of] of way ? Map.groupBy(items, (i) => way.of[i.place]) : [['', items]]) {
    const all = sum(of.map((i) => i.all)), used = sum(of.map((i) => i.used));
    groups.push({ name, items: of, all, used, free: sum(of.map((i) => i.free)), share: all ? used / all : 0, providers: of.length });
  }
  return groups.sort((a, b) => natural.compare(a.name, b.name)).map((group, place) => ({ ...group, place }));
}

// legendOf says what boxes and their colours mean: of hosts, or of their devices.
const legendOf = (devices) => (devices
  ? ['Each small box is one device, labelled with its holder.', h('i', { class: 'full-0' }), ' free ', h('i', { class: 'full-6' }), ' taken']
  : ['The size of a box shows its capacity, and the colour shows how full it is.', 'empty ', Array.from({ length: 10 }, (_, i) => h('i', { class: 'full-' + i })), ' full']);

// mapOf makes the map, which stays while what it shows changes.
function mapOf(signal) {
  let chosen, choose, legend = '', few = true;
  const canvas = h('canvas', { role: 'img', 'aria-label': 'Map of all providers; the lists below have the same data' });
  const tip = h('output', { class: 'tip' }), scale = h('span', { class: 'scale', 'aria-hidden': 'true' });
  const shown = h('section', { class: 'map', hidden: true },
    h('div', { class: 'tools' }, tip, scale),
    canvas);
  const map = new TreeMap(canvas, {
    choose: (at) => choose(at),
    words: (i) => (i.out ? 'out of service' : `${amount(chosen.class, i.free)} ${few ? `of ${amount(chosen.class, i.all)} ` : ''}free`),
    hover: (at) => {
      canvas.classList.toggle('over', Boolean(at));
      const what = at?.cell ? { ...at.cell, name: at.cell.device } : at?.item || at?.group;
      tip.replaceChildren(...(what ? [h('bdi', {}, what.name), `: ${amount(chosen.class, what.free)} of ${amount(chosen.class, what.all)} free, ${percent(what.used, what.all)} taken`
        + (what.providers > 1 ? `, ${plural(what.providers, 'provider')}` : ''), what.holders?.length ? [' by ', h('bdi', {}, what.holders.map(nameOf).join(', '))] : '', what.out ? [', ', ...causeOf(what.out, what.name)] : ''].flat() : [legend]));
    },
  });
  const size = new ResizeObserver(() => map.draw());
  size.observe(canvas);
  matchMedia('(prefers-color-scheme: dark)').addEventListener('change', () => map.draw(), { signal });
  signal.addEventListener('abort', () => size.disconnect(), { once: true });
  return {
    shown,
    draw(groups, cls, to) {
      chosen = cls;
      choose = to;
      shown.hidden = !cls;
      const items = groups.flatMap((g) => g.items);
      const [words, ...colours] = legendOf(items.some((i) => i.cells?.[0]?.unit));
      const out = items.some((i) => i.out || i.cells?.some((c) => c.out));
      few = items.length <= 12;
      if (words !== legend) tip.replaceChildren(legend = words);
      update(scale, colours, out ? [' ', h('i', { class: 'out' }), ' out of service'] : '');
      map.draw(groups);
    },
  };
}
