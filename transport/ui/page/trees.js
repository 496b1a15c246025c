// The view Trees: an outline of the store, beside the chosen provider.

import { h, address, link, plural, sum, update } from './dom.js';
import { ignore, Refresher } from './api.js';
import { Outline } from './outline.js';
import { describe, emptyStore } from './provider.js';

// Rows stay open while the user visits another view.
const open = new Map();

export async function draw(place, parameters, signal, onAddress) {
  const refresher = new Refresher();
  const to = (at, fullest = outline.fullest) => address('trees', { at, fullest });
  const outline = new Outline(to, () => refresher.now(), open);
  const head = h('div', { class: 'tools' }), panel = h('aside', { 'aria-label': 'Chosen provider', tabindex: 0 });
  let shown; // the description in the panel, once it matches the address
  const close = () => { location.hash = to(''); };

  function readAddress(query) {
    const at = query.get('at') || '';
    if (at !== outline.chosen) shown = undefined;
    outline.chosen = at;
    outline.fullest = query.get('fullest') || '';
    if (outline.top) outline.draw();
    if (panel.contains(document.activeElement)) outline.focus();
    // The node may be slow or lost, so the previous provider must not remain.
    if (!shown) showPanel(h('p', { class: 'hint' }, 'One moment…'));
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
    const index = await outline.load('', signal);
    if (found && found.name !== outline.chosen) {
      outline.chosen = found.name;
      history.replaceState(null, '', to(found.name));
    }
    if (!place.firstChild) place.append(h('div', {}, head, outline.element), panel);
    update(head, outline.top.children.length ? heading(outline, to) : emptyStore());
    outline.draw();
    if (found) showPanel(found.facts, found.claims, link('capacity', { at: found.name }, 'Show in Capacity'));
    else showPanel(h('p', {}, `No provider is called ${outline.chosen}, or not any more.`), link('changes', { target: outline.chosen }, 'What happened to it'));
    if (found && !shown) outline.reveal(found.name);
    shown = found;
    return { index: found ? found.index : index };
  }

  place.onkeydown = (event) => { if (event.key === 'Escape' && outline.chosen) close(); };
  readAddress(parameters);
  onAddress(readAddress);
  await refresher.run(look, signal, { slowdown: 1 });
}

function heading(outline, to) {
  const { top, classes, fullest } = outline;
  const size = sum(top.children.map((c) => c.size));
  return [
    h('h1', {}, 'Trees ', h('small', {}, `${plural(size, 'provider')} in ${plural(top.children.length, 'tree')}`, top.omitted && `; ${plural(top.omitted, 'tree')} not listed`)),
    h('label', { class: 'by' }, 'Order ', h('select', { onchange: (event) => { location.hash = to(outline.chosen, event.target.value); } },
      ['', ...classes].map((cls) => h('option', { value: cls, selected: cls === fullest }, cls ? `fullest first: ${cls}` : 'by name')))),
    h('p', { class: 'hint' }, 'Bars show how much is taken, of a provider and all below it.'),
  ];
}
