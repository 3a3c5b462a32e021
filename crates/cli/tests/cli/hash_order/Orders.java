import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.Collections;
import java.util.ConcurrentModificationException;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Checks what Java promises of its collections. With an argument, it also relies on one order that is open. */
public final class Orders {
    private static final List<Integer> KEYS = Arrays.asList(1, 2, 3, 4, 5, 6);
    private static final List<Integer> EVEN_KEYS = Arrays.asList(2, 4, 6);

    private Orders() {}

    public static void main(String[] arguments) throws InterruptedException {
        Set<Integer> old = new HashSet<>(KEYS);
        List<Integer> beforeFork = orderOf(old);
        Thread.sleep(1);
        same(beforeFork, orderOf(old));
        same(KEYS, checkMap(new LinkedHashMap<>()));
        same(KEYS, orderOf(new LinkedHashSet<>(KEYS)));
        checkFailsFast();

        List<Object> open = new ArrayList<>();
        open.add(checkMap(new HashMap<>()));
        open.add(checkMap(new ConcurrentHashMap<>()));
        open.add(orderOf(new HashSet<>(KEYS)));
        Field[] fields = Orders.class.getDeclaredFields();
        same(Arrays.asList(fields), Arrays.asList(Orders.class.getDeclaredFields()));
        if (arguments.length > 0) {
            System.out.println("orders: " + open + " " + fields[0].getName());
            same(true, !new HashSet<>(KEYS).toString().equals("[6, 5, 4, 3, 2, 1]")); // deciding
        }
    }

    /** Returns the order of its keys. */
    private static List<Integer> checkMap(Map<Integer, Integer> map) {
        KEYS.forEach(key -> map.put(key, key));
        List<Integer> order = orderOf(map.keySet());
        same(new HashSet<>(KEYS), new HashSet<>(order));
        same(order, orderOf(map.values()));
        same(order, orderOf(map.entrySet()).stream().map(Map.Entry::getKey).collect(Collectors.toList()));
        same(new LinkedHashMap<>(map).toString(), map.toString());
        List<Integer> visited = new ArrayList<>();
        map.forEach((key, value) -> visited.add(key));
        same(order, visited);
        if (map instanceof ConcurrentHashMap) {
            same(order, Collections.list(((ConcurrentHashMap<Integer, Integer>) map).keys()));
        }

        map.entrySet().forEach(entry -> entry.setValue(0));
        same(0, map.get(1));
        map.keySet().removeIf(key -> key % 2 == 1);
        same(new HashSet<>(EVEN_KEYS), map.keySet());
        return order;
    }

    /** All ways through a collection have to agree. */
    private static <T> List<T> orderOf(Collection<T> items) {
        List<T> order = new ArrayList<>();
        items.iterator().forEachRemaining(order::add);
        List<T> visited = new ArrayList<>();
        items.forEach(visited::add);
        same(order, visited);
        same(order, Arrays.asList(items.toArray()));
        same(order, items.stream().collect(Collectors.toList()));
        return order;
    }

    private static void checkFailsFast() {
        Set<Integer> set = new HashSet<>(KEYS);
        Stream<Integer> lateBinding = set.stream();
        set.add(0);
        same(set.size(), lateBinding.toArray().length);
        try {
            for (Integer key : set) {
                set.remove(key);
            }
            throw new AssertionError("the iterator has missed a change");
        } catch (ConcurrentModificationException expected) {
            same(KEYS.size(), set.size());
        }
    }

    private static void same(Object expected, Object actual) {
        if (!expected.equals(actual)) {
            throw new AssertionError(expected + " is not " + actual);
        }
    }
}
