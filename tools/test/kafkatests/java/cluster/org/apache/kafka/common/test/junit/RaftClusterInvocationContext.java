package org.apache.kafka.common.test.junit;

import millrace.Skip;
import millrace.TestCluster;

import org.apache.kafka.common.test.ClusterInstance;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.Type;

import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.AfterTestExecutionCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.Extension;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.TestExecutionExceptionHandler;
import org.junit.jupiter.api.extension.TestTemplateInvocationContext;
import org.opentest4j.TestAbortedException;

import java.util.List;

/**
 * Stands before Kafka's class of this name on the class path, so that a test with the annotation ClusterTest gets
 * Millrace processes instead of Kafka's brokers inside the JVM.
 */
public class RaftClusterInvocationContext implements TestTemplateInvocationContext {
    private final String name;
    private final ClusterConfig config;
    private final boolean combined;

    public RaftClusterInvocationContext(String name, ClusterConfig config, boolean combined) {
        this.name = name;
        this.config = config;
        this.combined = combined;
    }

    @Override
    public String getDisplayName(int index) {
        return name + " brokers=" + config.numBrokers() + " " + String.join(",", config.tags());
    }

    @Override
    public List<Extension> getAdditionalExtensions() {
        return List.of(new Lifecycle(new TestCluster(config, combined ? Type.CO_KRAFT : Type.KRAFT, name)));
    }

    private final class Lifecycle
            implements BeforeEachCallback, TestExecutionExceptionHandler, AfterTestExecutionCallback, AfterEachCallback, ParameterResolver {
        private final TestCluster cluster;

        Lifecycle(TestCluster cluster) {
            this.cluster = cluster;
        }

        @Override
        public void beforeEach(ExtensionContext context) {
            // Millrace has no controllers apart from its brokers: the same test with the other kind of quorum would be the same run.
            if (!combined && config.clusterTypes().contains(Type.CO_KRAFT)) {
                throw Skip.twin();
            }
            cluster.refuseWhatIsMissing();
            cluster.useDisks(context.getRequiredTestClass());
            if (config.isAutoStart()) {
                cluster.start();
            }
        }

        @Override
        public void handleTestExecutionException(ExtensionContext context, Throwable error) throws Throwable {
            if (!cluster.quorumLost()) {
                throw error;
            }
            TestAbortedException why = Skip.noQuorum();
            why.addSuppressed(error);
            throw why;
        }

        @Override
        public void afterTestExecution(ExtensionContext context) {
            cluster.stop();
        }

        @Override
        public void afterEach(ExtensionContext context) {
            cluster.stop(); // for a test that ended before it began
        }

        @Override
        public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
            return parameter.getParameter().getType() == ClusterInstance.class;
        }

        @Override
        public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
            return cluster;
        }
    }
}
