import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.time.Instant;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import kafka.server.KafkaConfig;
import kafka.server.KafkaServer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.errors.TopicExistsException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.AppInfoParser;
import org.apache.kafka.common.utils.Time;

/**
 * Runs two Kafka brokers and their clients for kafka.py. The arguments are a ZooKeeper connect
 * string and two loopback ports. It prints Kafka's version once the brokers serve. Then it reads
 * the commands "step" and "finish", and answers each with "ok", or exits.
 */
public class KafkaFailover {
    static final int RECORDS_PER_STEP = 20;
    static final Duration HANG_LIMIT = Duration.ofSeconds(60);

    final KafkaServer controller;
    final Map<String, Object> clientConfig;
    final Admin admin;
    final KafkaProducer<String, String> producer;
    final Set<String> written = new HashSet<>();
    int steps;

    public static void main(String[] args) {
        try {
            KafkaFailover kafka = new KafkaFailover(args[0], args[1], args[2]);
            System.out.println(AppInfoParser.getVersion());
            BufferedReader commands = new BufferedReader(new InputStreamReader(System.in));
            while ("step".equals(commands.readLine())) {
                kafka.step();
                System.out.println("ok");
            }
            kafka.finish();
            System.out.println("ok");
        } catch (Throwable error) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    KafkaFailover(String zookeeper, String firstPort, String secondPort) throws Exception {
        controller = startBroker(zookeeper, firstPort);
        await("the first broker to become the controller", () -> controller.kafkaController().isActive());
        startBroker(zookeeper, secondPort);
        clientConfig = Map.of("bootstrap.servers", "127.0.0.1:" + secondPort);
        admin = Admin.create(clientConfig);
        producer = new KafkaProducer<>(clientConfig, new StringSerializer(), new StringSerializer());
        await("two brokers", () -> admin.describeCluster().nodes().get().size() == 2);
        createTopic("kept", 4, 2);
    }

    static KafkaServer startBroker(String zookeeper, String port) {
        Properties config = new Properties();
        // Without broker.id, Kafka takes the ID from the version of a znode.
        config.putAll(Map.of(
                "zookeeper.connect", zookeeper,
                "listeners", "PLAINTEXT://127.0.0.1:" + port,
                "log.dirs", "broker-" + port,
                "log.cleaner.enable", "false",
                "auto.create.topics.enable", "false",
                "offsets.topic.num.partitions", "1",
                "offsets.topic.replication.factor", "1",
                "group.initial.rebalance.delay.ms", "0"));
        KafkaServer server = new KafkaServer(KafkaConfig.fromProps(config), Time.SYSTEM, scala.Option.empty(), false);
        server.startup();
        return server;
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        Instant deadline = Instant.now().plus(HANG_LIMIT);
        while (!condition.call()) {
            if (Instant.now().isAfter(deadline)) throw new AssertionError("timed out waiting for " + what);
            Thread.sleep(50);
        }
    }

    void createTopic(String name, int partitions, int replicas) throws Exception {
        try {
            admin.createTopics(List.of(new NewTopic(name, partitions, (short) replicas))).all().get();
        } catch (ExecutionException error) {
            // Kafka retries a create whose connection was lost, and may then find its own znode.
            if (!(error.getCause() instanceof TopicExistsException)) throw error;
        }
        await("the topic " + name, () -> admin.listTopics().names().get().contains(name));
    }

    /** Creates, grows and deletes a topic, which the controller learns from watches. Then writes records. */
    void step() throws Exception {
        String topic = "step-" + steps++;
        createTopic(topic, 1, 2);
        admin.createPartitions(Map.of(topic, NewPartitions.increaseTo(2))).all().get();
        admin.deleteTopics(List.of(topic)).all().get();
        for (int n = 0; n < RECORDS_PER_STEP; n++) {
            String key = topic + "-" + n;
            producer.send(new ProducerRecord<>("kept", key, "value")).get();
            written.add(key);
        }
    }

    /** Stops the controller. The other broker must take over, and serve every record. */
    void finish() throws Exception {
        controller.shutdown();
        await("one broker", () -> admin.describeCluster().nodes().get().size() == 1);
        createTopic("after", 1, 1);
        await("only two topics", () -> admin.listTopics().names().get().equals(Set.of("kept", "after")));
        Properties group = new Properties();
        group.putAll(clientConfig);
        group.putAll(Map.of("group.id", "readers", "auto.offset.reset", "earliest"));
        Set<String> read = new HashSet<>();
        try (var consumer = new KafkaConsumer<>(group, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("kept"));
            await(written.size() + " records", () -> {
                consumer.poll(Duration.ofSeconds(1)).forEach(record -> read.add(record.key()));
                return read.equals(written);
            });
        }
    }
}
