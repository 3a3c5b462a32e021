package java.util;

/** A fail-fast iterator of a {@code HashMap}. Like the JDK's, it calls nothing that a subclass can override. */
final class QuorateHashIterator extends QuorateIterator {
    private final HashMap<?, ?> map;
    private int expectedModCount;

    <K, V> QuorateHashIterator(HashMap<K, V> map, int part, long seed) {
        super(map.new EntryIterator(), part, seed);
        this.map = map;
        expectedModCount = map.modCount;
    }

    @Override
    protected void checkForModification() {
        if (map.modCount != expectedModCount) {
            throw new ConcurrentModificationException();
        }
    }

    @Override
    protected boolean isGone(Map.Entry<?, ?> entry) {
        return false;
    }

    @Override
    protected void removeFromMap(Map.Entry<?, ?> entry) {
        map.removeNode(((HashMap.Node<?, ?>) entry).hash, entry.getKey(), null, false, false);
        expectedModCount = map.modCount;
    }
}
