package s3

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"millrace/broker/tier/store"
	"millrace/internal/testkit/process"
)

// startSeaweed runs SeaweedFS on loopback, without telemetry. It checks the signatures of requests.
func startSeaweed(t *testing.T) store.Store {
	if testing.Short() {
		t.Skip("SeaweedFS needs several seconds to start")
	}
	weed, err := exec.LookPath("weed")
	if err != nil {
		t.Skip("SKIPPED: SeaweedFS's program weed is not installed")
	}
	dir := t.TempDir()
	users := fmt.Sprintf(`{"identities": [{"name": "test", "credentials": [{"accessKey": %q, "secretKey": %q}], "actions": ["Admin"]}]}`, testKey, testSecret)
	if err := os.WriteFile(filepath.Join(dir, "users.json"), []byte(users), 0o600); err != nil {
		t.Fatal(err)
	}
	args := []string{
		"server", "-s3", "-dir=.", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=64",
		"-volume.max=32", "-volume.minFreeSpace=0", "-s3.config=users.json", "-s3.port.iceberg=0", "-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock",
	}
	ports := []string{"s3.port", "s3.port.grpc", "master.port", "master.port.grpc", "volume.port", "volume.port.grpc", "filer.port", "filer.port.grpc"}
	free, err := process.FreeAddresses(len(ports))
	if err != nil {
		t.Fatal(err)
	}
	for i, name := range ports {
		_, port, _ := net.SplitHostPort(free[i])
		args = append(args, "-"+name+"="+port)
	}
	log, err := os.Create(filepath.Join(dir, "log"))
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd := exec.CommandContext(t.Context(), weed, args...)
	cmd.Env = []string{"HOME=" + dir} // weed takes a variable such as VOLUME for its flag of that name
	cmd.Dir, cmd.Stderr, cmd.SysProcAttr = dir, log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Wait()
		if t.Failed() {
			text, _ := os.ReadFile(log.Name())
			t.Logf("SeaweedFS logged:\n%s", text)
		}
	})
	s := open(t, "http://"+free[0])
	if err := awaitBucket(t.Context(), s.(*bucket)); err != nil {
		t.Fatal(err)
	}
	return s
}

// awaitBucket creates the bucket, and waits until it takes large objects. Right after its start, SeaweedFS can take a small
// object and still answer InternalError to a large one.
func awaitBucket(ctx context.Context, b *bucket) (err error) {
	for deadline := time.Now().Add(2 * time.Minute); time.Now().Before(deadline); time.Sleep(100 * time.Millisecond) {
		_ = b.call(ctx, "s3:CreateBucket", "", func(c *awss3.Client, options func(*awss3.Options)) error {
			_, err := c.CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: &b.name}, options)
			return err
		})
		if err = b.Put(ctx, "ready", store.Bytes(make([]byte, 32<<20))); err == nil {
			return b.Delete(ctx, "ready")
		}
	}
	return err
}
