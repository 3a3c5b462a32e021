import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;

/** Two threads race in the way that the argument names. With "locked" they do all of it safely. */
public class Races extends Thread {
    static final String[] RACES = {"field", "array", "atomic", "monitor", "list", "deadlock"};
    static final Object LOCK = new Object();
    static final Object[] ACCOUNTS = {new Object(), new Object()};
    static final int[] CELLS = new int[1];
    static final AtomicInteger ATOMIC = new AtomicInteger();
    static final List<String> LIST = new ArrayList<>(4);
    static int field;
    static int guarded;
    static volatile boolean isStopped;

    final String race;
    final int side;

    Races(String race, int side) {
        this.race = race;
        this.side = side;
    }

    static synchronized int get() {
        return guarded;
    }

    static synchronized void set(int value) {
        guarded = value;
    }

    @Override
    public void run() {
        addOne(race);
    }

    void addOne(String how) {
        switch (how) {
            case "field":
                field++; // field
                break;
            case "array":
                CELLS[0]++; // array
                break;
            case "atomic":
                ATOMIC.set(ATOMIC.get() + 1); // atomic
                break;
            case "monitor":
                set(get() + 1); // monitor
                break;
            case "list":
                LIST.add(how); // list
                break;
            case "deadlock":
                synchronized (ACCOUNTS[side]) {
                    synchronized (ACCOUNTS[1 - side]) { // deadlock
                        field++;
                    }
                }
                break;
            case "busy":
                for (long rounds = 0; !isStopped; rounds++) {
                    ACCOUNTS[side] = rounds;
                }
                ATOMIC.incrementAndGet();
                break;
            default:
                for (String each : RACES) {
                    synchronized (LOCK) {
                        addOne(each);
                    }
                }
        }
    }

    public static void main(String[] arguments) throws InterruptedException {
        Races one = new Races(arguments[0], 0);
        Races other = new Races(arguments[0], 1);
        one.start();
        other.start();
        if (arguments[0].equals("busy")) {
            Thread.sleep(5);
            isStopped = true;
        }
        one.join();
        other.join();
        int sum = field + CELLS[0] + ATOMIC.get() + guarded + LIST.size();
        if (sum != (arguments[0].equals("locked") ? 2 * RACES.length : 2)) {
            throw new AssertionError("an update was lost");
        }
        System.out.println("passed");
    }
}
