// Package agent is the part of vmtest that runs in the guest. It serves the host's calls (net/rpc) on a virtio-serial
// port: it runs commands and a broker, produces records, and reads them back.
//
// A record's key and value follow from its topic, partition and offset, and each partition has one producer. So the
// host has to remember only how far each partition was acknowledged (a Ledger), and any later boot can compare every
// byte. A load must not continue a partition that has not been verified since the last fault, or it would write lost
// records again.
package agent
