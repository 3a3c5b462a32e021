import static org.junit.Assert.assertEquals;

import java.util.Arrays;
import java.util.HashSet;
import java.util.LinkedHashSet;
import org.junit.Before;
import org.junit.FixMethodOrder;
import org.junit.Test;
import org.junit.runners.MethodSorters;

/** JUnit's own order is by the hashes of the names, which for single letters is that of the alphabet. */
public class Tests4 {
    public static class Polluted {
        static int items;

        @Test public void a() { assertEquals(0, items); }
        @Test public void b() { }
        @Test public void c() { items++; }
    }

    public static class SoundReset extends Polluted {
        @Before public void reset() { items = 0; }
    }

    @FixMethodOrder(MethodSorters.NAME_ASCENDING)
    public static class SoundSteps {
        static int step;

        @Test public void a() { assertEquals(0, step++); }
        @Test public void b() { assertEquals(1, step++); }
        @Test public void c() { assertEquals(2, step++); }
    }

    public static class Labels {
        @Test public void hashed() { assertEquals("[1, 2]", new HashSet<>(Arrays.asList(1, 2)).toString()); }
        @Test public void linked() { assertEquals("[1, 2]", new LinkedHashSet<>(Arrays.asList(1, 2)).toString()); }
    }

    public static class SoundSetup {
        @Test public void hasWhatTheBuildSets() {
            assertEquals("two words", System.getProperty("shop.property"));
            assertEquals("set", System.getProperty("shop.option"));
            assertEquals("set", System.getenv("SHOP_VARIABLE"));
            assertEquals(true, getClass().desiredAssertionStatus());
        }
    }
}
