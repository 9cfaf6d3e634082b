package millrace;

import com.yammer.metrics.core.Histogram;

import org.apache.kafka.common.metrics.Gauge;
import org.apache.kafka.common.metrics.Metrics;
import org.apache.kafka.common.metrics.Quota;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.security.auth.KafkaPrincipal;
import org.apache.kafka.server.metrics.KafkaYammerMetrics;
import org.apache.kafka.server.quota.ClientQuotaManager;
import org.apache.kafka.server.quota.ClientRequestQuotaManager;
import org.apache.kafka.server.quota.ControllerMutationQuotaManager;
import org.apache.kafka.server.quota.QuotaFactory.QuotaManagers;

import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** What one node tells of its client quotas and of the clients that they have held back. */
final class Quotas {
    /** Kafka's kinds of quotas, and the kinds and requests of Millrace's and Kafka's metrics. */
    private static final Map<String, List<String>> KINDS = Map.of(
        "Produce", List.of("produce", "Produce"), "Fetch", List.of("fetch", "FetchConsumer"), "Request", List.of("request", "Request"));

    private Quotas() {
    }

    static QuotaManagers managers(Server node) {
        return new QuotaManagers(manager(ClientQuotaManager.class, node, "consumer_byte_rate"), manager(ClientQuotaManager.class, node, "producer_byte_rate"),
            manager(ClientRequestQuotaManager.class, node, "request_percentage"),
            manager(ControllerMutationQuotaManager.class, node, "controller_mutation_rate"), null, null, null, Optional.empty());
    }

    private static <T extends ClientQuotaManager> T manager(Class<T> type, Server node, String key) {
        return StandIns.standIn(type, key, (method, args) -> {
            if (!method.equals("quota")) {
                throw Skip.internals("ClientQuotaManager." + method);
            }
            return limit(node.quotas(), key, args[0] instanceof KafkaPrincipal user ? user.getName() : (String) args[0], (String) args[1]);
        });
    }

    /** The first quota that there is, from the closest match to the widest. */
    private static Quota limit(Map<ClientQuotaEntity, Map<String, Double>> all, String key, String user, String client) {
        for (Optional<String> u : choices(user)) {
            for (Optional<String> c : choices(client)) {
                Map<String, String> entity = new HashMap<>();
                u.ifPresent(name -> entity.put(ClientQuotaEntity.USER, name.isEmpty() ? null : name));
                c.ifPresent(name -> entity.put(ClientQuotaEntity.CLIENT_ID, name.isEmpty() ? null : name));
                Double limit = all.getOrDefault(new ClientQuotaEntity(entity), Map.of()).get(key);
                if (limit != null) {
                    return Quota.upperBound(limit);
                }
            }
        }
        return Quota.upperBound(Long.MAX_VALUE);
    }

    /** The name itself, the default, and a quota that does not ask for it. */
    private static List<Optional<String>> choices(String name) {
        return List.of(Optional.of(name), Optional.of(""), Optional.empty());
    }

    /**
     * Adds the times of clients that were held back, and returns metrics that leave the clients out of the names: the tests have one
     * producer and one consumer.
     */
    static Metrics addTimes(Metrics all, Server node) {
        KINDS.forEach((theirs, ours) -> all.addMetric(all.metricName("throttle-time", theirs), (Gauge<Double>) (config, now) -> {
            double millis = 1000 * node.metric("throttle_seconds_total{quota=\"" + ours.get(0) + "\"}");
            Histogram ofRequests = KafkaYammerMetrics.defaultRegistry().newHistogram(KafkaYammerMetrics.getMetricName("kafka.network", "RequestMetrics",
                "ThrottleTimeMs", new LinkedHashMap<>(Map.of("request", ours.get(1)))), true);
            if (millis == 0) {
                ofRequests.clear(); // of what an earlier cluster has left
                return Double.NaN;
            }
            ofRequests.update((long) Math.ceil(millis));
            return millis;
        }));
        return StandIns.standIn(Metrics.class, "metrics", (method, args) -> switch (method) {
            case "metricName" -> all.metricName((String) args[0], (String) args[1]);
            case "metrics" -> all.metrics();
            default -> throw Skip.internals("Metrics." + method);
        });
    }
}
