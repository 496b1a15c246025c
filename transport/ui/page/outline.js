// An outline of providers that follows WAI-ARIA's tree pattern. Rows are siblings in the DOM, because browsers limit
// the nesting of elements. Each provider keeps its element, which preserves the focus.

import { h, amount, bar, become, maxExact, natural, number, percent } from './dom.js';
import { ignore } from './api.js';
import { readChildren, smallTree, sumUsage } from './branches.js';
import { holders } from './devices.js';

const pageSize = 100, maxBars = 3, maxIndent = 10, longName = 24;
// Longer lists stay in order of creation, because comparing names is slow.
const maxSortedByName = 5000;
const maxCounted = 16; // larger capacities get a percentage
const markMillis = 2000;
// The state of a row that the page has opened, not the user. Each costs a request in every refresh.
const auto = 'auto', maxAutoOpened = 4;
const minFilled = 0.6; // of the screen
const mainClasses = ['PGPU', 'VGPU', 'VCPU', 'PCPU', 'MEMORY_MB', 'DISK_GB'];

export class Outline {
  element = h('div', { class: 'outline', role: 'tree', 'aria-label': 'Providers', onkeydown: (event) => this.#press(event) });
  chosen = '';
  fullest = ''; // the class to sort by, if any
  classes = []; // the main ones first
  #rows = new Map(); // by key, from top to bottom
  usage = {}; // the sums over all rows
  #focused = '';
  #filter; // { text, pools, ancestors, open }, while only matching providers and their ancestors are shown

  // addressOf returns the address that chooses a provider. refresh must cause a call of load. open maps names to
  // whether their rows are open, and limits to how many children they show.
  constructor(addressOf, refresh, open = new Map(), limits = new Map()) {
    Object.assign(this, { addressOf, refresh, open, limits });
  }

  // load reads the open branches below a provider, and returns the log index to watch from. With matches, it reads the
  // paths to those providers instead. Otherwise it opens further rows until there are about screenRows.
  async load(name, signal, { matches, screenRows = 0 } = {}) {
    const top = { name }, filter = matches && this.#filterFor(matches), open = filter?.open || this.open;
    const index = await readChildren(top, 0, signal);
    const descend = async (branch, before, depth) => {
      if (!branch.children) await readChildren(branch, depth, signal, open.get(branch.name) === auto).catch(ignore(404)); // it was just removed
      branch.children ??= [];
      this.#followRenames(before?.children || [], branch.children);
      for (const child of top.size <= smallTree && !filter ? branch.children : []) {
        if (child.size > 1 && !open.has(child.name)) open.set(child.name, true);
      }
      await Promise.all(branch.children.filter((c) => isOpen(c, open)).map((c) => descend(c, this.#rows.get(c.name)?.branch, depth + 1)));
    };
    await descend(top, this.top, 0);
    if (!filter) await this.#fill(top, screenRows, signal);
    signal.throwIfAborted();
    this.top = top;
    this.#filter = filter;
    this.usage = sumUsage(top.children.map((c) => c.usage));
    this.classes = [...new Set([...mainClasses.filter((cls) => this.usage[cls]), ...Object.keys(this.usage).sort()])];
    return index;
  }

  // filterFor opens the ancestors of the matches. What the user opens or closes lasts until the text changes.
  #filterFor({ text, listings, ancestors }) {
    const byUser = text === this.#filter?.text ? [...this.#filter.open].filter(([, state]) => state !== auto) : [];
    const pools = new Set(listings.map(({ pool }) => pool.name));
    return { text, pools, ancestors, open: new Map([...[...ancestors].map((name) => [name, auto]), ...byUser]) };
  }

  // fill opens the rows nearest to the roots. It stops for good when the user closes a row, which is to make room.
  async #fill(top, screenRows, signal) {
    while (![...this.open.values()].includes(false)) {
      const branches = this.#byLevel(top, screenRows);
      // A row with many children pushes its siblings off the screen. That is worth it only on a mostly empty screen.
      const fits = (b) => branches.length < minFilled * screenRows || branches.length + b.size - 1 <= screenRows;
      const next = branches.find((b) => b.size > 1 && !this.open.has(b.name) && fits(b));
      const opened = branches.filter((b) => this.open.get(b.name) === auto);
      if (!next || opened.length >= maxAutoOpened) return;
      if (!next.children) await readChildren(next, 0, signal, true).catch(ignore(404));
      this.open.set(next.name, auto);
    }
  }

  // byLevel lists the branches that are not below a closed one, level by level. It stops when it has at least count.
  #byLevel(top, count) {
    const branches = [...sorted(top.children, this.fullest)];
    for (let i = 0; i < branches.length && branches.length < count; i++) {
      if (isOpen(branches[i], this.open)) branches.push(...sorted(branches[i].children || [], this.fullest).slice(0, count));
    }
    return branches;
  }

  // autoOpened returns the visible branches that the page has opened.
  autoOpened() {
    return [...this.#rows.values()].filter((row) => this.#open.get(row.key) === auto).map((row) => row.branch);
  }

  get #open() { return this.#filter?.open || this.open; }

  // childrenOf applies the filter. A match that the user opens shows all its children.
  #childrenOf(parent) {
    const children = parent.children || [], filter = this.#filter;
    if (!filter || (parent !== this.top && !filter.ancestors.has(parent.name))) return children;
    return children.filter(({ name }) => filter.ancestors.has(name) || filter.pools.has(name) || name.toLowerCase().includes(filter.text));
  }

  // An overview has no UUIDs, so a new name in the position of a vanished one counts as a rename.
  #followRenames(before, after) {
    const has = (list, name) => list.some((b) => b.name === name);
    before.slice(0, after.length).forEach(({ name }, i) => {
      const newName = after[i].name;
      if (name === newName || !this.#rows.has(name) || has(after, name) || has(before, newName)) return;
      if (this.open.has(name)) this.open.set(newName, this.open.get(name));
      if (this.#focused === name) this.#focused = newName;
    });
  }

  #isOpen(branch) { return isOpen(branch, this.#open); }

  // addRows lists what is visible below a branch.
  #addRows(rows, parent, level) {
    const children = sorted(this.#childrenOf(parent), this.fullest);
    const limit = this.limits.get(parent.name) || pageSize;
    // The user's rows stay visible beyond the limit.
    const isVisible = (b, i) => i < limit || this.#isOpen(b) || b.name === this.chosen || b.name === this.#focused;
    const hidden = children.length - children.filter(isVisible).length;
    children.forEach((branch, i) => {
      const moreKey = i === limit && hidden && '\0' + parent.name;
      if (moreKey) rows.set(moreKey, { key: moreKey, parent, level, limit, hidden, next: branch.name });
      // After a move between two reads, both parents list the provider.
      if (!isVisible(branch, i) || rows.has(branch.name)) return;
      rows.set(branch.name, { key: branch.name, parent, level, branch, position: i + 1, siblings: children.length });
      if (this.#isOpen(branch)) this.#addRows(rows, branch, level + 1);
    });
  }

  draw() {
    const before = this.#rows, rows = new Map();
    const hadFocus = this.element.contains(document.activeElement);
    const restoreScroll = saveScroll([...this.element.children]);
    this.#addRows(rows, this.top, 1);
    this.#rows = rows;
    while (this.#focused && !rows.has(this.#focused)) this.#focused = before.get(this.#focused)?.parent.name;
    this.#focused ||= rows.keys().next().value;
    for (const [key, row] of before) if (!rows.has(key)) row.element.remove();

    const columns = [...new Set([this.fullest, ...this.classes])].filter((cls) => this.classes.includes(cls));
    let next = this.element.firstChild;
    for (const row of rows.values()) {
      const element = this.#render(row, columns);
      row.element = before.get(row.key)?.element || element;
      if (row.element !== element) become(row.element, element);
      if (row.element === next) next = next.nextSibling;
      else this.element.insertBefore(row.element, next);
      row.element.style.setProperty('--indent', Math.min(row.level - 1, maxIndent));
      if (row.branch && hasChanged(row, before)) row.element.animate({ backgroundColor: 'var(--changed)', offset: 0 }, markMillis);
    }
    restoreScroll();
    if (hadFocus) rows.get(this.#focused)?.element.focus({ preventScroll: true });
  }

  #render(row, columns) {
    const { key, branch, level, hidden } = row;
    const common = {
      role: 'treeitem', 'aria-level': level, tabindex: key === this.#focused ? 0 : -1,
      onfocus: () => this.#setTabStop(key), onclick: (event) => this.#click(row, event),
    };
    if (!branch) return h('div', { ...common, class: 'more' }, `Show ${Math.min(hidden, pageSize)} more`, hidden > pageSize && ` of ${number(hidden)}`);
    const open = this.#isOpen(branch);
    const element = h('div', {
      ...common, 'aria-posinset': row.position, 'aria-setsize': row.siblings, 'aria-selected': String(key === this.chosen),
      'aria-expanded': branch.size > 1 && String(open), 'aria-busy': open && !branch.children && 'true',
    },
    h('span', { class: 'toggle' }),
    h('span', { class: 'label' }, h('a', { href: this.addressOf(key), title: key }, shortName(row)), notes(row, open)),
    h('span', { class: 'bars' }, bars(branch.usage, columns)));
    for (const a of element.querySelectorAll('a')) a.tabIndex = -1;
    return element;
  }

  // reveal scrolls to a row, and makes it the one that Tab reaches.
  reveal(key) {
    this.#rows.get(key)?.element.scrollIntoView({ block: 'nearest' });
    if (this.#rows.has(key)) this.#setTabStop(key);
  }

  focus(key = this.#focused) {
    this.reveal(key);
    this.#rows.get(key)?.element.focus({ preventScroll: true });
  }

  #setTabStop(key) {
    this.#rows.get(this.#focused)?.element.setAttribute('tabindex', -1);
    this.#rows.get(key).element.tabIndex = 0;
    this.#focused = key;
  }

  #setOpen(branch, open) {
    if (branch.size === 1 || this.#open.get(branch.name) === open) return;
    this.#open.set(branch.name, open);
    this.draw();
    if (open) this.refresh();
  }

  #activate({ key, branch, parent, limit, next }) {
    if (branch) {
      this.#setOpen(branch, true);
      location.hash = this.addressOf(key);
      return;
    }
    this.limits.set(parent.name, limit + pageSize);
    this.#focused = next;
    this.draw();
  }

  #click(row, event) {
    // Links to holders, and links opened in a new tab, are left to the browser.
    if (event.target.closest('small a') || event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    row.element.focus({ preventScroll: true });
    if (event.target.matches('[aria-expanded] > .toggle')) this.#setOpen(row.branch, !this.#isOpen(row.branch));
    else this.#activate(row);
  }

  #press(event) {
    const row = this.#rows.get(this.#focused);
    if (!row || event.altKey || event.ctrlKey || event.metaKey) return;
    const rows = [...this.#rows.values()], at = rows.indexOf(row);
    const open = row.branch && this.#isOpen(row.branch);
    const go = (to) => to && this.focus(to.key);
    switch (event.key) {
      case 'ArrowDown': go(rows[at + 1]); break;
      case 'ArrowUp': go(rows[at - 1]); break;
      case 'Home': go(rows[0]); break;
      case 'End': go(rows.at(-1)); break;
      case 'Enter': case ' ': this.#activate(row); break;
      case 'ArrowRight':
        if (rows[at + 1]?.level > row.level) go(rows[at + 1]);
        else if (row.branch) this.#setOpen(row.branch, true);
        break;
      case 'ArrowLeft':
        if (open) this.#setOpen(row.branch, false);
        else go(this.#rows.get(row.parent.name));
        break;
      default: return;
    }
    event.preventDefault();
  }
}

const isOpen = (branch, open) => branch.size > 1 && Boolean(open.get(branch.name));

// Browsers lose their scroll anchor when rows move. saveScroll returns a function that follows the visible row
// that moved least.
function saveScroll(rows) {
  const topOf = (row) => Math.round(row.getBoundingClientRect().y + scrollY);
  const start = scrollY, tops = rows.map(topOf);
  const isAnchor = (row, i) => row.isConnected && tops[i + 1] > start && tops[i] < start + innerHeight;
  return () => {
    const shifts = rows.flatMap((row, i) => (isAnchor(row, i) ? topOf(row) - tops[i] : []));
    const [shift] = shifts.sort((a, b) => Math.abs(a) - Math.abs(b));
    if (shift && start > tops[0]) scrollTo(scrollX, start + shift);
  };
}

function sorted(branches, cls) {
  const byName = branches.length > maxSortedByName ? branches : branches.toSorted((a, b) => natural.compare(a.name, b.name));
  const share = ({ usage }) => (usage[cls] ? usage[cls].used / usage[cls].capacity : -1);
  return cls ? byName.toSorted((a, b) => share(b) - share(a)) : byName;
}

// hasChanged reports whether the store has changed or added a row. A row that the user has uncovered is not new.
function hasChanged(row, before) {
  const state = ({ parent, branch: b }) => JSON.stringify([parent.name, b.size, b.out, Object.entries(b.usage).sort()]);
  const old = before.get(row.key);
  // A row from an overview has no generation.
  if (old) return state(row) !== state(old) || row.branch.generation > old.branch.generation;
  const parent = row.level === 1 ? before.values().next().value?.parent : before.get(row.parent.name)?.branch;
  return parent?.size === 1 || parent?.children?.every((b) => b.name !== row.key);
}

// shortName leaves the parent's name out of a long name that begins with it.
function shortName({ key, parent }) {
  return key.length > longName && parent.name && key.startsWith(parent.name) ? '…' + key.slice(parent.name.length) : key;
}

const notes = ({ branch: b, level }, open) => [
  level > maxIndent && h('small', {}, ` level ${number(level)}`),
  b.size > 1 && !open && h('small', {}, ` ${number(b.size - 1)} below`),
  b.omitted && h('small', {}, ` ${number(b.omitted)} not listed`),
  b.out > 0 && h('small', { class: 'refused' }, b.out < b.size && ` ${number(b.out)}`, ' out of service'),
  b.holders && h('small', {}, ' held by ', holders(b.holders)),
];

// bars keeps each main class in its column. A row's other classes fill the columns that it leaves empty.
function bars(usage, columns) {
  const others = columns.slice(maxBars).filter((cls) => usage[cls]);
  return columns.slice(0, maxBars).map((column) => {
    const cls = usage[column] ? column : others.shift();
    return cls ? usageBar(cls, usage[cls]) : h('span');
  });
}

// usageBar shows how much of a class is taken, as a figure and a bar.
export function usageBar(cls, { used, capacity }) {
  const total = capacity > maxExact ? '' : ` of ${amount(cls, capacity)}`;
  const share = capacity <= maxCounted ? [used, total] : [percent(used, capacity), h('span', { class: 'total' }, total)];
  return h('span', {}, h('small', { title: cls }, cls.replace(/^CUSTOM_|_[MG]B$|_ADDRESS$/g, '')), h('span', {}, share, ' taken'), bar(cls, used, capacity));
}
