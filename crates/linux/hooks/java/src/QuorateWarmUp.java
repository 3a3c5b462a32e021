package java.lang;

/** Does before the checkpoint what each run would otherwise repeat. */
final class QuorateWarmUp {
    /** {@code NO_PLACE} of the protocol. */
    private static final int NO_PLACE = 0xffff;

    private QuorateWarmUp() {}

    static void run() {
        try {
            // The first access makes the library of hooks instrument the JDK's collections.
            Class.forName("java.lang.QuorateHooks").getMethod("access", int.class, int.class).invoke(null, 0, NO_PLACE);
        } catch (ReflectiveOperationException withoutHooks) {
            // There is nothing to instrument.
        }
    }
}
