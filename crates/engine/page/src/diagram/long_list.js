// @ts-check
/* exported LongList */
"use strict";
// A list of any length whose items wrap, and so differ in height. A long one has elements only for what can be seen.
// Nobody knows the heights of the others, so its scroll bar counts items, not pixels.

// A list up to this length has all its elements, and scrolls as any other.
const MAX_SHORT_LIST = 150;
// The style sheet makes no item lower.
const MIN_ITEM_HEIGHT = 24;
const SCROLL_PER_ITEM = 32;
// Browsers make no element higher than about twice this.
const MAX_SCROLL = 8e6;

class LongList {
  /**
   * @param {Record<"scroller" | "sheet" | "pane" | "list", HTMLElement>} parts Each contains the next.
   * @param {(index: number) => HTMLElement} makeItem
   * @param {(items: Map<number, HTMLElement>) => void} onChange Gets the elements whenever they change.
   */
  constructor(parts, makeItem, onChange) {
    this.parts = parts;
    this.makeItem = makeItem;
    this.onChange = onChange;
    this.length = 0;
    /** @type {Map<number, HTMLElement>} */
    this.items = new Map();
    // The item that is at the top when the list is scrolled to its end, and how far that is.
    this.lastTop = 0;
    this.maxScroll = 0;
    parts.scroller.addEventListener("scroll", () => this.isLong() && this.update(), { passive: true });
  }

  isLong() {
    return this.length > MAX_SHORT_LIST;
  }

  /** Makes the items anew. @param {number} length */
  reset(length) {
    const { scroller, sheet, pane, list } = this.parts;
    const scrolled = scroller.scrollTop;
    this.length = length;
    this.items.clear();
    list.replaceChildren();
    sheet.classList.toggle("long", this.isLong());
    if (this.isLong()) {
      this.keepOnly(length - this.screenful(), length);
      this.lastTop = Math.min(this.itemAt(list.offsetHeight - scroller.clientHeight) + 1, length - 1);
      this.maxScroll = Math.min(this.lastTop * SCROLL_PER_ITEM, MAX_SCROLL);
      sheet.style.height = `${this.maxScroll + scroller.clientHeight}px`;
    } else {
      this.keepOnly(0, length);
      sheet.style.height = pane.style.top = "";
    }
    scroller.scrollTop = scrolled;
    this.update();
  }

  /** Scrolls so that the item is near the top, unless it can be seen already. @param {number} index */
  reveal(index) {
    if (!this.isVisible(index)) this.scrollTo(Math.max(index - 3, 0));
    if (!this.isVisible(index)) this.scrollTo(index);
  }

  /** @param {number} index */
  isVisible(index) {
    const item = this.items.get(index)?.getBoundingClientRect();
    const frame = this.parts.scroller.getBoundingClientRect();
    return item !== undefined && item.top >= frame.top - 1 && item.bottom <= frame.bottom + 1;
  }

  /** @param {number} index */
  scrollTo(index) {
    const top = this.isLong() ? (index / this.lastTop) * this.maxScroll : this.items.get(index)?.offsetTop;
    this.parts.scroller.scrollTop = top ?? 0;
    if (this.isLong()) this.update();
  }

  /** The item at the top. In a long list a fraction says how much of it is scrolled out. */
  top() {
    const scrolled = Math.max(this.parts.scroller.scrollTop, 0);
    return this.isLong() ? Math.min(scrolled / this.maxScroll, 1) * this.lastTop : this.itemAt(scrolled);
  }

  update() {
    if (this.isLong()) {
      const top = this.top();
      const first = Math.floor(top);
      this.keepOnly(first, first + this.screenful());
      const hidden = (top - first) * (this.items.get(first)?.offsetHeight ?? 0);
      this.parts.pane.style.top = `${Math.round(this.parts.scroller.scrollTop - hidden)}px`;
    }
    this.onChange(this.items);
  }

  screenful() {
    return Math.ceil(this.parts.scroller.clientHeight / MIN_ITEM_HEIGHT) + 2;
  }

  /** @param {number} y */
  itemAt(y) {
    return [...this.items].find(([, item]) => item.offsetTop + item.offsetHeight > y)?.[0] ?? 0;
  }

  /**
   * Items that stay keep their elements, and so the text that is selected in them.
   * @param {number} from
   * @param {number} to
   */
  keepOnly(from, to) {
    const old = this.items;
    for (const [index, item] of old) if (index < from || index >= to) item.remove();
    this.items = new Map();
    let next = this.parts.list.firstChild;
    for (let index = Math.max(from, 0); index < Math.min(to, this.length); index++) {
      const item = old.get(index) ?? this.parts.list.insertBefore(this.makeItem(index), next);
      this.items.set(index, item);
      next = item.nextSibling;
    }
  }
}
