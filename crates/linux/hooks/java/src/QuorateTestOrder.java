package java.lang;

import java.io.BufferedReader;
import java.io.FileInputStream;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.StringReader;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Which tests this run is to have, and in which order. */
final class QuorateTestOrder {
    /** It exists if the plan has this adapter. By opening it, the adapter says that it is used. */
    private static final String SWITCH = "/quorate/adapters/junit/enabled";
    private static final String PATH = "/quorate/tests/order";
    private static final Pattern SHUFFLE = Pattern.compile("\"shuffle\": ?(\\d+)");
    private static final Pattern STRING = Pattern.compile("\"((?:[^\"\\\\]++|\\\\.)*+)\"");

    private static QuorateTestOrder ofRun;

    /** Each of these two may be null. */
    private final Long shuffle;
    private final List<String> only;
    /** Whether a declared order has kept a class without any wanted test. Such a class runs whole. */
    private boolean keepsUnwanted;

    private QuorateTestOrder(String json) throws IOException {
        Matcher seed = SHUFFLE.matcher(json);
        shuffle = seed.find() ? Long.valueOf(Long.parseUnsignedLong(seed.group(1))) : null;
        only = json.contains("[") ? stringsIn(json.substring(json.indexOf('['), json.lastIndexOf(']'))) : null;
    }

    /** Runs fork within the first call. */
    static synchronized QuorateTestOrder get() throws IOException {
        if (ofRun == null) {
            new FileInputStream(SWITCH).close();
            QuorateWarmUp.run();
            try (FileInputStream file = new FileInputStream(PATH)) {
                String json = new BufferedReader(new InputStreamReader(file, StandardCharsets.UTF_8)).readLine();
                ofRun = new QuorateTestOrder(json);
            }
        }
        return ofRun;
    }

    /** Surefire has a setting for the order of classes. Only quorate's launcher tells whether it is used. */
    static boolean mayShuffleClasses() {
        String isDeclared = System.getProperty("quorate.classes.ordered");
        return isDeclared == null ? System.getProperty("surefire.test.class.path") == null : isDeclared.equals("false");
    }

    boolean isPlain() {
        return shuffle == null && only == null;
    }

    /**
     * The children of a class or a suite that are to run. {@code tests} has the names of the tests below each.
     *
     * <p>In a declared order a test may rely on those before it, so only later ones are left out.
     */
    List<Object> arrange(List<Object> children, List<List<String>> tests, boolean isDeclared) {
        if (only == null) {
            List<Object> all = new ArrayList<>(children);
            if (shuffle != null && !isDeclared) {
                Collections.shuffle(all, new Random(shuffle ^ tests.hashCode()));
            }
            return all;
        }
        Map<Long, Object> byRank = new TreeMap<>();
        int end = 0;
        for (int position = 0; position < children.size(); position++) {
            int rank = rankOf(tests.get(position));
            if (rank >= 0) {
                byRank.put((long) rank * children.size() + position, children.get(position));
                end = position + 1;
            }
        }
        if (byRank.isEmpty() && keepsUnwanted) {
            return children;
        }
        keepsUnwanted |= isDeclared && byRank.size() < end;
        return new ArrayList<>(isDeclared ? children.subList(0, end) : byRank.values());
    }

    /** The first position in {@code only} that means one of these tests, one of its cases, or its class. */
    private int rankOf(List<String> tests) {
        for (int rank = 0; rank < only.size(); rank++) {
            String wanted = only.get(rank);
            for (String test : tests) {
                if (wanted.equals(test) || continues(wanted, test, "[") || continues(wanted, test, "()[")
                        || continues(test, wanted, ".")) {
                    return rank;
                }
            }
        }
        return -1;
    }

    private static boolean continues(String name, String start, String separator) {
        return name.startsWith(start) && name.startsWith(separator, start.length());
    }

    private static List<String> stringsIn(String json) throws IOException {
        List<String> strings = new ArrayList<>();
        for (Matcher string = STRING.matcher(json); string.find(); ) {
            // A file of properties has the escapes of JSON.
            Properties decoded = new Properties();
            decoded.load(new StringReader("text=" + string.group(1)));
            strings.add(decoded.getProperty("text"));
        }
        return strings;
    }
}
