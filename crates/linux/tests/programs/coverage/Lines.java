/** A comment says of some lines whether they run. */
public class Lines {
    static final Object LOCK = new Object(); // runs

    static void unused() {
        System.out.println("unused"); // never
    }

    void work() {
        try {
            Integer.parseInt("x"); // runs
            System.out.println("parsed"); // never
        } catch (NumberFormatException error) {
            System.out.println("caught"); // runs
        }
    }

    public static void main(String[] words) throws Exception {
        // The stack map of the condition has an object that is not initialised yet.
        Thread thread = new Thread(words.length > 0 ? null : () -> {
            synchronized (LOCK) {
                new Lines().work(); // runs
            }
        });
        thread.start();
        thread.join(); // runs
    }
}
