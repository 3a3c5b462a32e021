package java.util;

import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.QuorateConcurrentIterator;

/** The keys, values or entries of a map, in the order of a seed. */
final class QuorateView extends AbstractCollection<Object> {
    private final Object map;
    private final int part;
    private final long seed;

    QuorateView(Object map, int part, long seed) {
        this.map = map;
        this.part = part;
        this.seed = seed;
    }

    /** Null if the map keeps the JDK's order. */
    static QuorateView of(Object map, int part) {
        long seed = map instanceof LinkedHashMap ? QuorateHashOrder.PLAIN : QuorateHashOrder.seedOf(map, sizeOf(map));
        return seed == QuorateHashOrder.PLAIN ? null : new QuorateView(map, part, seed);
    }

    private static int sizeOf(Object map) {
        return map instanceof HashMap
                ? ((HashMap<?, ?>) map).size
                : QuorateConcurrentIterator.sizeOf((ConcurrentHashMap<?, ?>) map);
    }

    @Override
    public int size() {
        return sizeOf(map);
    }

    @Override
    public QuorateIterator iterator() {
        return map instanceof HashMap
                ? new QuorateHashIterator((HashMap<?, ?>) map, part, seed)
                : new QuorateConcurrentIterator((ConcurrentHashMap<?, ?>) map, part, seed);
    }
}
