package quorate.junit;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** The launcher's arguments. Each is {@code NAME=VALUE}, and a name may come several times. */
final class Options {
    private final String[] arguments;

    Options(String[] arguments) {
        this.arguments = arguments;
    }

    List<String> all(String name) {
        List<String> values = new ArrayList<>();
        for (String argument : arguments) {
            if (argument.startsWith(name + "=")) {
                values.add(argument.substring(name.length() + 1));
            }
        }
        return values;
    }

    /** For an option whose values are {@code KEY=VALUE}. */
    Map<String, String> pairs(String name) {
        Map<String, String> pairs = new LinkedHashMap<>();
        for (String value : all(name)) {
            String[] pair = value.split("=", 2);
            pairs.put(pair[0], pair[1]);
        }
        return pairs;
    }

    /** No class is initialised before its tests run. */
    static Class<?> load(String name) throws ClassNotFoundException {
        return Class.forName(name, false, ClassLoader.getSystemClassLoader());
    }
}
