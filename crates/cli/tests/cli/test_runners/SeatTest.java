import static org.junit.Assert.assertEquals;

import org.junit.Test;

public class SeatTest {
    int seats = 1;

    void book() {
        if (seats > 0) {
            seats--;
        }
    }

    @Test
    public void lastSeat() throws InterruptedException {
        Thread other = new Thread(this::book);
        other.start();
        book();
        other.join();
        assertEquals("the last seat was sold twice", 0, seats);
    }
}
