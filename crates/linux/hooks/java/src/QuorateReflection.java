package java.lang;

import java.lang.annotation.Annotation;
import java.lang.reflect.Field;
import java.lang.reflect.Method;
import java.util.Arrays;
import java.util.HashSet;
import java.util.Set;

/** The boot loader cannot see JUnit, so the adapters reach it by names. */
final class QuorateReflection {
    private QuorateReflection() {}

    /** Calls a public method without arguments. */
    static <T> T get(Object target, String name) throws ReflectiveOperationException {
        return invoke(target.getClass().getMethod(name), target);
    }

    /** Calls the method of this name and number of arguments that a class or an interface of JUnit declares. */
    static <T> T call(Object target, String owner, String name, Object... arguments)
            throws ReflectiveOperationException {
        for (Method method : typeBeside(target, owner).getDeclaredMethods()) {
            if (method.getName().equals(name) && method.getParameterCount() == arguments.length) {
                return invoke(method, target, arguments);
            }
        }
        throw new NoSuchMethodException(name);
    }

    static Field field(Class<?> owner, String... possibleNames) throws NoSuchFieldException {
        for (Field field : owner.getDeclaredFields()) {
            if (Arrays.asList(possibleNames).contains(field.getName())) {
                field.setAccessible(true);
                return field;
            }
        }
        throw new NoSuchFieldException(possibleNames[0]);
    }

    static Class<?> typeBeside(Object neighbour, String name) throws ClassNotFoundException {
        return Class.forName(name, false, neighbour.getClass().getClassLoader());
    }

    /** Whether it has one of these annotations: itself, by a supertype, or by an annotation of the project. */
    static boolean isAnnotated(Class<?> type, String... simpleNames) {
        return isAnnotated(type, new HashSet<>(), simpleNames);
    }

    private static boolean isAnnotated(Class<?> type, Set<Class<?>> seen, String... simpleNames) {
        if (type == null || type.getClassLoader() == null || !seen.add(type)) {
            return false;
        }
        boolean isFound = isAnnotated(type.getSuperclass(), seen, simpleNames);
        for (Class<?> parent : type.getInterfaces()) {
            isFound |= isAnnotated(parent, seen, simpleNames);
        }
        for (Annotation annotation : type.getDeclaredAnnotations()) {
            isFound |= Arrays.asList(simpleNames).contains(annotation.annotationType().getSimpleName())
                    || isAnnotated(annotation.annotationType(), seen, simpleNames);
        }
        return isFound;
    }

    @SuppressWarnings("unchecked")
    private static <T> T invoke(Method method, Object target, Object... arguments) throws ReflectiveOperationException {
        method.setAccessible(true);
        return (T) method.invoke(target, arguments);
    }
}
