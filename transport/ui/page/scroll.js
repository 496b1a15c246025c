// @ts-check
// Restores the scroll position on Back and Forward. A browser would do so too early, while the view
// is still empty.

history.scrollRestoration = 'manual';

/** @type {Map<number, number>} the positions of the history entries that the user has left */
const positions = new Map();
let entry = 0;

/** enterHistoryEntry saves the position of the previous entry. Call it before the view changes. */
export function enterHistoryEntry() {
  positions.set(entry, scrollY);
  entry = history.state ?? Math.random();
  history.replaceState(entry, '');
}

/** savedPosition returns where the user left the current entry, or undefined if it is new. */
export const savedPosition = () => positions.get(entry);

/**
 * scrollView scrolls to a position, and keeps the container tall enough until its view is drawn.
 * @param {HTMLElement} container
 * @param {HTMLElement} view
 * @param {number} position
 * @param {AbortSignal} signal ends the view
 */
export function scrollView(container, view, position, signal) {
  const height = position && position + innerHeight - container.offsetTop;
  container.style.minHeight = `${height}px`;
  scrollTo(0, position);
  const observer = new ResizeObserver(() => {
    if (view.offsetHeight >= height) container.style.minHeight = '';
  });
  observer.observe(view);
  signal.addEventListener('abort', () => observer.disconnect());
}
