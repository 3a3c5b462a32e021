package java.util;

/** Yields the keys, values or entries of a map in a permuted order. */
public abstract class QuorateIterator implements Iterator<Object>, Enumeration<Object> {
    static final int KEYS = 0;
    static final int VALUES = 1;
    static final int ENTRIES = 2;

    private final Map.Entry<?, ?>[] entries;
    private final int part;
    private int position;
    private boolean isNextPromised;
    private Map.Entry<?, ?> removable;

    protected QuorateIterator(Iterator<? extends Map.Entry<?, ?>> plain, int part, long seed) {
        // An `ArrayList` has hooks, at which the thread could stall.
        Vector<Map.Entry<?, ?>> all = new Vector<>();
        while (plain.hasNext()) {
            all.add(plain.next());
        }
        this.entries = all.toArray(new Map.Entry<?, ?>[0]);
        this.part = part;
        QuorateHashOrder.permute(entries, seed);
    }

    /** Throws if the map has changed, and the JDK's iterator would throw. */
    protected abstract void checkForModification();

    /** Whether the entry has been removed, and the JDK's iterator would skip it. */
    protected abstract boolean isGone(Map.Entry<?, ?> entry);

    protected abstract void removeFromMap(Map.Entry<?, ?> entry);

    @Override
    public boolean hasNext() {
        while (!isNextPromised && position < entries.length && isGone(entries[position])) {
            position++;
        }
        isNextPromised = position < entries.length;
        return isNextPromised;
    }

    @Override
    public Object next() {
        checkForModification();
        if (!hasNext()) {
            throw new NoSuchElementException();
        }
        isNextPromised = false;
        removable = entries[position++];
        return part == KEYS ? removable.getKey() : part == VALUES ? removable.getValue() : removable;
    }

    @Override
    public void remove() {
        if (removable == null) {
            throw new IllegalStateException();
        }
        checkForModification();
        removeFromMap(removable);
        removable = null;
    }

    @Override
    public boolean hasMoreElements() {
        return hasNext();
    }

    @Override
    public Object nextElement() {
        return next();
    }
}
