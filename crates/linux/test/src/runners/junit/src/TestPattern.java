package quorate.junit;

import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A pattern of Gradle's {@code --tests}. It names a class or a method, and {@code *} stands for any text. */
final class TestPattern {
    private final Pattern regex;
    private final boolean omitsPackage;

    TestPattern(String text) {
        regex = Pattern.compile(Pattern.quote(text).replace("*", "\\E.*\\Q"));
        omitsPackage = !text.isEmpty() && Character.isUpperCase(text.charAt(0));
    }

    /** Whether the class has to be loaded to find out. */
    boolean mayMatchIn(String type) {
        Matcher matcher = regex.matcher(written(type));
        return matcher.lookingAt() || matcher.hitEnd();
    }

    boolean matches(String type, String method) {
        String name = written(type);
        String outerClass = name.split("\\$", 2)[0];
        String withoutCase = method.split("\\[", 2)[0];
        return is(name) || is(outerClass) || is(name + "." + method) || is(name + "." + withoutCase);
    }

    private boolean is(String name) {
        return regex.matcher(name).matches();
    }

    private String written(String type) {
        return omitsPackage ? type.substring(type.lastIndexOf('.') + 1) : type;
    }
}
