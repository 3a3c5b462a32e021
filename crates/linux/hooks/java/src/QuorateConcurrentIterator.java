package java.util.concurrent;

import java.util.Iterator;
import java.util.Map;
import java.util.QuorateIterator;

/** A weakly consistent iterator of a {@code ConcurrentHashMap}. It sees no later additions, which is allowed. */
public final class QuorateConcurrentIterator extends QuorateIterator {
    private final ConcurrentHashMap<?, ?> map;
    private int expectedSize;

    public QuorateConcurrentIterator(ConcurrentHashMap<?, ?> map, int part, long seed) {
        super(plainEntries(map), part, seed);
        this.map = map;
        expectedSize = sizeOf(map);
    }

    /** A subclass may override {@code size}. */
    public static int sizeOf(ConcurrentHashMap<?, ?> map) {
        return (int) Math.max(0, map.sumCount());
    }

    private static <K, V> Iterator<Map.Entry<K, V>> plainEntries(ConcurrentHashMap<K, V> map) {
        ConcurrentHashMap.Node<K, V>[] table = map.table;
        return new ConcurrentHashMap.EntryIterator<>(table, table.length, 0, table.length, map);
    }

    @Override
    protected void checkForModification() {}

    /** A look-up runs the key's own code, so an unchanged map gets none. */
    @Override
    protected boolean isGone(Map.Entry<?, ?> entry) {
        return sizeOf(map) != expectedSize && !map.containsKey(entry.getKey());
    }

    @Override
    protected void removeFromMap(Map.Entry<?, ?> entry) {
        map.replaceNode(entry.getKey(), null, null);
        expectedSize--;
    }
}
