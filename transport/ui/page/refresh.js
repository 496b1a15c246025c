// @ts-check
// The one loop that keeps the views and the header up to date.

import { changed, checkNode, failed, isInOutage, isReadingStale, patience, pause } from './api.js';
import { reportDelay } from './delay.js';

const minIntervalMillis = 1000;
// The longest pause after a slow refresh. It is also the pause if the node grants no watch.
const maxPauseMillis = 30_000;

/**
 * What a refresh has found. With an index, the next refresh waits for a change after it.
 * @typedef {object} Result
 * @property {number} [index] the log index of what the view now shows
 * @property {object} [about] the query of a watch for the part of the store that it shows
 * @property {number} [interval] replaces the option of that name for the next pause
 *
 * @typedef {(signal: AbortSignal) => Promise<Result | void>} Refresh
 *
 * @typedef {object} Options
 * @property {number} [interval] the shortest pause between two refreshes, in milliseconds
 * @property {number} [slowdown] the pause is at least this many times as long as a refresh takes
 * @property {boolean} [quiet] delays are not reported
 */

/**
 * keep calls refresh until the signal aborts. It retries after a failure of the node, and throws
 * any other error. A hidden tab makes no requests.
 * @param {Refresh} refresh
 * @param {AbortSignal} signal
 * @param {Options} options
 */
export async function keep(refresh, signal, options = {}) {
  const { interval = minIntervalMillis, slowdown = 10, quiet = false } = options;
  /** @type {typeof reportDelay} */
  const report = quiet ? (work) => work : reportDelay;
  // The shorter of the last two refreshes counts: a slow one may have waited for a sign-in.
  let durations = [0, 0];
  for (;;) {
    try {
      const start = performance.now();
      const result = await report(refresh(signal)) || {};
      // Waiting for a leader is no load, and must not delay the recovery.
      durations = isInOutage() ? [0, 0] : [durations[1], performance.now() - start];
      // A watch needs a leader, so a view polls until there is one.
      const polls = result.index !== undefined && isReadingStale();
      const usual = polls ? patience : result.interval ?? interval;
      const extra = Math.min(maxPauseMillis, slowdown * Math.min(...durations)) - usual;
      await pause(usual, signal);
      if (extra > 0) await report(pause(extra, signal));
      await visible(signal);
      if (result.index !== undefined && !polls) {
        const watched = await changed({ ...result.about, after: result.index }, signal);
        if (!watched) await report(pause(maxPauseMillis, signal));
      }
    } catch (error) {
      const { status = 0 } = /** @type {{ status?: number }} */ (error);
      if (signal.aborted || status < 500) throw error;
      failed(error);
      await pause(minIntervalMillis, signal);
    }
    await visible(signal);
    signal.throwIfAborted();
  }
}

/**
 * keepCheckingNode reports outages for a view that makes no frequent requests of its own.
 * @param {AbortSignal} signal
 */
export function keepCheckingNode(signal) {
  return keep(async () => { await checkNode(signal); }, signal, { interval: patience });
}

/** A Refresher runs keep, and restarts it when the user needs other data at once. */
export class Refresher {
  #round = new AbortController();

  now() { this.#round.abort(); }

  /**
   * @param {Refresh} refresh
   * @param {AbortSignal} signal
   * @param {Options} [options]
   */
  async run(refresh, signal, options) {
    signal.addEventListener('abort', () => this.now());
    while (!signal.aborted) {
      this.#round = new AbortController();
      await keep(refresh, this.#round.signal, options).catch((error) => {
        if (!this.#round.signal.aborted) throw error;
      });
    }
  }
}

/**
 * visible resolves when the tab is visible, or the signal aborts.
 * @param {AbortSignal} signal
 */
const visible = (signal) => new Promise((resolve) => {
  if (!document.hidden || signal.aborted) return resolve(undefined);
  document.addEventListener('visibilitychange', resolve, { once: true, signal });
  signal.addEventListener('abort', resolve, { once: true });
});
