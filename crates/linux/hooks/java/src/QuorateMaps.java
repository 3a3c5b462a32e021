package java.util;

import java.util.concurrent.ConcurrentHashMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/**
 * The hooks of the JDK's hash collections. Each gets a method's result or argument, and returns what replaces it.
 *
 * <p>The hook of a {@code forEach} does the whole traversal, and leaves the JDK's loop an action that does nothing.
 */
public final class QuorateMaps implements Consumer<Object>, BiConsumer<Object, Object> {
    private static final QuorateMaps DO_NOTHING = new QuorateMaps();

    private QuorateMaps() {}

    /** Throws if this JDK lacks any of the internals that the iterators use. It then gets no hooks. */
    public static void link() {
        QuorateHashOrder.link();
        Map<String, String> sample = Collections.singletonMap("key", "value");
        for (Object map : new Object[] {new HashMap<>(sample), new ConcurrentHashMap<>(sample)}) {
            QuorateView view = new QuorateView(map, QuorateIterator.KEYS, 1);
            view.clear();
            if (!view.isEmpty()) {
                throw new IllegalStateException();
            }
        }
    }

    public static Iterator<?> replace(Iterator<?> plain, Object map, int part) {
        QuorateView view = QuorateView.of(map, part);
        return view == null ? plain : view.iterator();
    }

    public static Enumeration<?> replace(Enumeration<?> plain, Object map, int part) {
        QuorateView view = QuorateView.of(map, part);
        return view == null ? plain : view.iterator();
    }

    /** Like the JDK's, it binds to the elements only at its first use. */
    public static Spliterator<?> replace(Spliterator<?> plain, Object map, int part) {
        QuorateView view = QuorateView.of(map, part);
        return view == null ? plain : Spliterators.spliterator(view, plain.characteristics());
    }

    public static Object[] replace(Object[] plain, Object map, int part) {
        QuorateView view = QuorateView.of(map, part);
        return view == null ? plain : view.toArray(plain);
    }

    /** {@code ConcurrentHashMap.toString} uses no iterator. */
    public static String replace(String plain, Object map, int part) {
        QuorateView view = QuorateView.of(map, part);
        if (view == null || plain.contains("(this Map)")) {
            return plain;
        }
        String list = view.toString();
        return "{" + list.substring(1, list.length() - 1) + "}";
    }

    public static Consumer<Object> replace(Consumer<Object> action, Object map, int part) {
        QuorateView view = QuorateView.of(map, part);
        if (view == null) {
            return action;
        }
        QuorateIterator items = view.iterator();
        items.forEachRemaining(action);
        items.checkForModification();
        return DO_NOTHING;
    }

    public static BiConsumer<Object, Object> replace(BiConsumer<Object, Object> action, Object map, int part) {
        QuorateView view = QuorateView.of(map, part);
        if (view == null) {
            return action;
        }
        QuorateIterator entries = view.iterator();
        while (entries.hasNext()) {
            Map.Entry<?, ?> entry = (Map.Entry<?, ?>) entries.next();
            action.accept(entry.getKey(), entry.getValue());
        }
        entries.checkForModification();
        return DO_NOTHING;
    }

    @Override
    public void accept(Object item) {}

    @Override
    public void accept(Object key, Object value) {}
}
