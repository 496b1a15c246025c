// The view Trees: an outline of the store, beside the chosen provider.

import { h, address, link, number, plural, providerLink, sum, update } from './dom.js';
import { ask, ignore } from './api.js';
import { lookUpID } from './ids.js';
import { Outline, usageBar } from './outline.js';
import { ancestors, describe, emptyStore } from './provider.js';
import { Refresher } from './refresh.js';
import { savedPosition } from './scroll.js';

// A filter reads each ancestor of its matches with two requests.
const maxMatches = 100, maxAncestors = 20;
const typingMillis = 200;
const maxTotals = 6;
// The height of a row, and of everything above the first one.
const rowPixels = 37, headPixels = 200;

// Rows stay open while the user visits another view.
const open = new Map(), limits = new Map();

export async function draw(place, parameters, signal, onAddress) {
  const refresher = new Refresher();
  const to = (at, fullest = outline.fullest) => address('trees', { at, fullest, like: filter.value.trim() });
  const outline = new Outline(to, () => refresher.now(), open, limits);
  const filter = filterField(outline, signal, () => {
    history.replaceState(history.state, '', to(outline.chosen));
    refresher.now();
  });
  const head = h('div'), order = h('div'), totals = h('div', { class: 'bars totals' }), note = h('p', { class: 'hint', role: 'status' });
  const panel = h('aside', { 'aria-label': 'Chosen provider', tabindex: 0 });
  let shown; // the description in the panel, once it matches the address
  const close = () => { location.hash = to(''); };

  function readAddress(query) {
    const at = query.get('at') || '';
    if (at !== outline.chosen) shown = undefined;
    outline.chosen = at;
    outline.fullest = query.get('fullest') || '';
    filter.value = query.get('like') || '';
    if (outline.top) outline.draw();
    if (panel.contains(document.activeElement)) outline.focus();
    // The node may be slow or lost, so the previous provider must not remain.
    if (!shown) showPanel(h('p', { class: 'hint' }, 'Loading…'));
    refresher.now();
  }

  function showPanel(...content) {
    panel.hidden = !outline.chosen;
    update(panel, h('button', { 'aria-label': 'Close', onclick: close }, '×'), content);
  }

  async function look(signal) {
    // The UUID finds the provider after a rename, and the name finds one that was created again.
    const find = (ref) => ref && describe(ref, to, signal).catch(ignore(404));
    const found = await find(shown?.uuid) || await find(outline.chosen);
    if (found && String(found.path) !== String(shown?.path)) found.path.forEach((name) => open.set(name, true));
    const matches = await findMatches(filter.value.trim().toLowerCase(), signal);
    const index = await outline.load('', signal, { matches, screenRows: Math.floor((innerHeight - headPixels) / rowPixels) });
    if (found && found.name !== outline.chosen) {
      outline.chosen = found.name;
      history.replaceState(history.state, '', to(found.name));
    }
    if (!place.firstChild) place.append(h('div', {}, h('div', { class: 'tools' }, head, filter, order), totals, note, outline.element), panel);
    filter.hidden = !outline.top.children.length;
    order.hidden = filter.hidden;
    update(head, filter.hidden ? emptyStore() : heading(outline.top));
    update(order, orderMenu(outline, to));
    update(totals, totalClasses(outline).map((cls) => usageBar(cls, outline.usage[cls])));
    outline.draw();
    update(note, matches?.incomplete && 'More providers may match. Type more of the name.',
      matches?.listings.map(describeListing),
      matches && !outline.element.firstChild && `No provider's name or ids match "${matches.text}".`);
    if (found) showPanel(found.facts, found.claims, link('capacity', { at: found.name }, 'Show in Capacity'));
    else showPanel(h('p', {}, `There is no provider named ${outline.chosen}.`), link('changes', { target: outline.chosen }, 'History'));
    if (found && !shown && savedPosition() === undefined) outline.reveal(found.name);
    shown = found;
    return { index: found ? found.index : index, interval: intervalFor(outline.autoOpened()) };
  }

  place.onkeydown = (event) => { if (event.key === 'Escape' && outline.chosen) close(); };
  readAddress(parameters);
  onAddress(readAddress);
  await refresher.run(look, signal, { slowdown: 1 });
}

// intervalFor returns the shortest pause between two refreshes. It grows with the requests and rows that the page has
// added by itself, so that they do not raise the load on a busy node.
function intervalFor(autoOpened) {
  const baseMillis = 1000, requestMillis = 400, rowMillis = 10, maxMillis = 4000;
  return Math.min(maxMillis, baseMillis + sum(autoOpened.map((b) => requestMillis + rowMillis * (b.children?.length || 0))));
}

// filterField returns the field that narrows the outline. It gets whatever is typed outside other fields.
function filterField(outline, signal, onChange) {
  const field = h('input', { id: 'filter', type: 'search', placeholder: 'Type to filter', 'aria-label': 'Filter providers by name or address', autocomplete: 'off' });
  let timer;
  field.oninput = () => {
    clearTimeout(timer);
    timer = setTimeout(() => signal.aborted || onChange(), typingMillis);
  };
  field.onkeydown = (event) => {
    if (event.key === 'ArrowDown') outline.focus();
    else if (event.key === 'Escape' && field.value) { // not all browsers clear a search field
      field.value = '';
      onChange();
    } else return;
    event.preventDefault();
    event.stopPropagation();
  };
  addEventListener('keydown', ({ key, target, altKey, ctrlKey, metaKey }) => {
    if (/^[^ /]$/u.test(key) && !altKey && !ctrlKey && !metaKey && !target.closest('input, select, dialog')) field.focus();
  }, { signal });
  return field;
}

/**
 * totalClasses returns the fullest classes, in the outline's order so that their bars do not swap places.
 * @param {Outline} outline
 * @returns {string[]}
 */
function totalClasses({ classes, usage }) {
  const share = (cls) => usage[cls].used / usage[cls].capacity;
  const fullest = classes.toSorted((a, b) => share(b) - share(a)).slice(0, maxTotals);
  return classes.filter((cls) => fullest.includes(cls));
}

/** @param {Awaited<ReturnType<typeof lookUpID>>[number]} listing */
const describeListing = ({ id, pool, holder, free }) => [
  `${id} of `, providerLink(pool.name),
  holder ? [' is held by ', link('projects', { consumer: holder.uuid }, holder.label)] : free ? ' is free' : ' is listed', '. ',
];

// findMatches finds the providers whose names contain a text, and the pools that list it as an id. It returns their
// ancestors and those listings, or nothing if the text is empty.
async function findMatches(text, signal) {
  if (!text) return undefined;
  const [{ providers: named, next }, listings] = await Promise.all([ask('providers', { query: { like: text, limit: maxMatches }, signal }), lookUpID(text, signal)]);
  const providers = [...listings.map(({ pool }) => pool), ...named];
  const listed = new Map(providers.map((p) => [p.uuid, p])), names = new Set();
  for (const p of providers) {
    if (names.size >= maxAncestors) return { text, listings, ancestors: names, incomplete: true };
    for (const name of await ancestors(p, signal, listed).catch(ignore(404, []))) names.add(name);
  }
  return { text, listings, ancestors: names, incomplete: Boolean(next) };
}

function heading({ children, omitted }) {
  const size = sum(children.map((c) => c.size)), out = sum(children.map((c) => c.out));
  return h('h1', {}, 'Trees ', h('small', {}, `${plural(size, 'provider')} in ${plural(children.length, 'tree')}`,
    out > 0 && [', ', h('span', { class: 'refused' }, `${number(out)} out of service`)], omitted && `; ${plural(omitted, 'tree')} not listed`));
}

function orderMenu(outline, to) {
  return h('label', { class: 'by' }, 'Order ', h('select', { onchange: (event) => { location.hash = to(outline.chosen, event.target.value); } },
    ['', ...outline.classes].map((cls) => h('option', { value: cls, selected: cls === outline.fullest }, cls ? `fullest first: ${cls}` : 'by name'))));
}
