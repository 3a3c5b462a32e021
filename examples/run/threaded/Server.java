import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.IOException;
import java.io.InputStream;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;

/** Registers in a file each, with a pool of threads. It speaks enough of Redis' protocol. */
public final class Server {
    private final Path directory;

    private Server(Path directory) {
        this.directory = directory;
    }

    /** Serves the registers in the directory that the argument names. */
    public static void main(String[] arguments) throws IOException {
        Server server = new Server(Path.of(arguments[0]));
        sync(server.directory);
        ExecutorService threads = Executors.newCachedThreadPool();
        try (ServerSocket listener = new ServerSocket(6379)) {
            while (true) {
                Socket socket = listener.accept();
                threads.execute(() -> server.serve(socket));
            }
        }
    }

    private static void sync(Path path) throws IOException {
        try (FileChannel channel = FileChannel.open(path)) {
            channel.force(true);
        }
    }

    private void serve(Socket socket) {
        try (socket) {
            InputStream input = new java.io.BufferedInputStream(socket.getInputStream());
            StringBuilder line = new StringBuilder();
            for (int next = input.read(); next >= 0; next = input.read()) {
                if (next == '\n') {
                    socket.getOutputStream().write(answer(line.toString().split(" ")).getBytes(UTF_8));
                    line.setLength(0);
                } else {
                    line.append((char) next);
                }
            }
        } catch (IOException error) {
            System.err.println("a connection has ended: " + error.getMessage());
        }
    }

    private synchronized String answer(String[] words) {
        Path file = directory.resolve(words[1]);
        try {
            if (words.length == 2) {
                return Files.exists(file) ? "$0\r\n" + Files.readString(file) + "\r\n" : "$-1\r\n";
            }
            Path fresh = Files.writeString(directory.resolve("new"), words[2]);
            sync(fresh);
            Files.move(fresh, file, StandardCopyOption.ATOMIC_MOVE);
            sync(directory);
        } catch (IOException error) {
            System.err.println("fatal: " + error);
            Runtime.getRuntime().halt(1);
        }
        return "+OK\r\n";
    }
}
