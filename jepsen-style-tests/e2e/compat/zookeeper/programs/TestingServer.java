package org.apache.curator.test;

import java.io.Closeable;
import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.zookeeper.KeeperException;
import org.apache.zookeeper.ZooKeeper;

/**
 * Replaces Curator's class of this name when it comes first on the class path, so that Curator's
 * own tests use the server on the loopback port -Dzk.port. Clients reach it through a relay on one
 * of the ports -Dzk.relays, which stop() cuts. A new instance DELETES THE WHOLE TREE, as the super
 * user whose secret is -Dzk.super.
 */
public class TestingServer implements Closeable {
    private static final InetAddress LOOPBACK = InetAddress.getLoopbackAddress();
    private static final int TARGET = Integer.getInteger("zk.port");
    private static final String[] RELAYS = System.getProperty("zk.relays").split(",");
    private static final AtomicInteger MADE = new AtomicInteger();

    private final Set<Closeable> open = ConcurrentHashMap.newKeySet();
    private final int port;

    /** Takes the next port, so that a client that the previous test left open cannot reconnect. */
    public TestingServer() throws Exception {
        this(Integer.parseInt(RELAYS[MADE.getAndIncrement() % RELAYS.length]));
    }

    public TestingServer(int port) throws Exception {
        this(port, true);
    }

    public TestingServer(int port, boolean start) throws Exception {
        this.port = port;
        try (ZooKeeper zk = new ZooKeeper("127.0.0.1:" + TARGET, 10000, event -> {})) {
            zk.addAuthInfo("digest", System.getProperty("zk.super").getBytes());
            for (String name : zk.getChildren("/", false)) {
                if (!name.equals("zookeeper")) delete(zk, "/" + name);
            }
        }
        if (start) start();
    }

    /** Keeps the tree, as a server that restarts on its old directory does. */
    public TestingServer(int port, File directory) throws Exception {
        this.port = port;
        start();
    }

    private static void delete(ZooKeeper zk, String path) throws Exception {
        try {
            for (String name : zk.getChildren(path, false)) delete(zk, path + "/" + name);
            zk.delete(path, -1);
        } catch (KeeperException.NoNodeException gone) {
            // The server has removed an ephemeral node or a container.
        }
    }

    public void start() throws Exception {
        ServerSocket listener = new ServerSocket();
        listener.setReuseAddress(true);
        listener.bind(new InetSocketAddress(LOOPBACK, port));
        open.add(listener);
        background(() -> {
            while (true) {
                Socket client = listener.accept();
                Socket server = new Socket(LOOPBACK, TARGET);
                copy(client, server);
                copy(server, client);
            }
        });
    }

    private void copy(Socket from, Socket to) throws IOException {
        from.setTcpNoDelay(true);
        open.add(from);
        background(() -> {
            try (from; to) {
                from.getInputStream().transferTo(to.getOutputStream());
            }
        });
    }

    private static void background(Closeable work) {
        Thread thread = new Thread(() -> {
            try {
                work.close();
            } catch (IOException cut) {
                // stop() or the other side has closed the socket.
            }
        });
        thread.setDaemon(true);
        thread.start();
    }

    public void stop() throws IOException {
        for (Closeable socket : open) socket.close();
        open.clear();
    }

    public void restart() throws Exception {
        stop();
        Thread.sleep(100);
        start();
    }

    @Override
    public void close() throws IOException {
        stop();
    }

    public int getPort() {
        return port;
    }

    public File getTempDirectory() {
        return null;
    }

    public String getConnectString() {
        return "127.0.0.1:" + port;
    }
}
