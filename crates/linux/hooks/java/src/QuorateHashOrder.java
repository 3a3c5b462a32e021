package java.lang;

import java.util.Arrays;
import java.util.Collections;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Decides the order of a hash collection or of a class's members, once for its whole life.
 *
 * <p>The JDK iterates collections while it links a lambda, so no code that serves an iteration may have one.
 */
public final class QuorateHashOrder {
    /** The seed that stands for the JDK's own order. */
    public static final long PLAIN = -1;
    private static final long REVERSED = 0;
    /** Each iteration copies the collection, even if it takes only the first element. */
    private static final int MAX_SIZE = 1000;
    /** A question needs a stack trace and a system call. A test may create millions of maps. */
    private static final int QUESTIONS_PER_TEST = 4096;
    /** A serialiser has some dozens of frames above the project's. */
    private static final int MAX_FRAMES = 100;

    /** By identity hashes, which keep no collection alive. Two that collide only share a seed. */
    private static final Map<Integer, Long> SEEDS = new ConcurrentHashMap<>();
    private static int questions;

    private QuorateHashOrder() {}

    /** The first stack trace and the first native call iterate collections, so they precede the hooks. */
    public static void link() {
        seedOf(SEEDS, 2);
    }

    static void beginTest() {
        questions = 0;
    }

    public static long seedOf(Object collection, int size) {
        if (size < 2 || size > MAX_SIZE) {
            return PLAIN;
        }
        Integer identity = System.identityHashCode(collection);
        if (questions < QUESTIONS_PER_TEST && !SEEDS.containsKey(identity)) {
            questions++;
            SEEDS.putIfAbsent(identity, ask(stack()));
        }
        return SEEDS.getOrDefault(identity, PLAIN);
    }

    /** The permutation depends only on the seed and the length, so all views of a map agree. */
    public static void permute(Object[] items, long seed) {
        if (seed == REVERSED) {
            Collections.reverse(Arrays.asList(items));
        } else if (seed != PLAIN) {
            Collections.shuffle(Arrays.asList(items), new Random(seed));
        }
    }

    /** The hook of {@code getDeclaredFields} and the like, which return a new array each time. */
    public static void members(Object[] members, Object type) {
        permute(members, seedOf(type, members.length));
    }

    private static String stack() {
        StackTraceElement[] frames = new Throwable().getStackTrace();
        StringBuilder text = new StringBuilder();
        for (StackTraceElement frame : Arrays.copyOf(frames, Math.min(frames.length, MAX_FRAMES))) {
            text.append(frame.getClassName()).append('\t').append(frame.getMethodName()).append('\t');
            text.append(frame.getLineNumber()).append('\n');
        }
        return text.toString();
    }

    private static native long ask(String stack);
}
