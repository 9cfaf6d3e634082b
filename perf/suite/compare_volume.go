package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"millrace/internal/testkit/process"
)

// volumeShape has the flags of the model volumes, which perf/volume provides.
type volumeShape struct {
	gb, mb, iops float64
	latency      time.Duration
	farLatency   time.Duration // of the setups that are far
}

func (v *volumeShape) addFlags(fs *flag.FlagSet) {
	fs.Float64Var(&v.mb, "volume-mb", 125, "MB/s of a model volume")
	fs.Float64Var(&v.iops, "volume-iops", 3000, "requests a second of a model volume")
	fs.DurationVar(&v.latency, "volume-latency", 500*time.Microsecond, "latency of each request of a model volume")
	fs.DurationVar(&v.farLatency, "volume-far-latency", 10*time.Millisecond, "the same in the rows V-far-*")
	fs.Float64Var(&v.gb, "volume-gb", 6, "GB of memory for a model volume; each node of a cluster has one of half that size")
}

// of returns the shape of the volumes of a setup.
func (v *volumeShape) of(s setup) *volumeShape {
	shape := *v
	if s.far() {
		shape.latency = v.farLatency
	}
	if s.nodes() > 1 {
		shape.gb /= 2
	}
	return &shape
}

func (v *volumeShape) String() string {
	return fmt.Sprintf("%s MB/s, %s requests a second, and a latency of %g ms", grouped(v.mb), grouped(v.iops), v.latency.Seconds()*1e3)
}

// volume is a mounted model volume. All systems of a row share it, as they share the machine's disk.
type volume struct {
	dir  string
	proc *process.Child
}

// mountVolumes gives each node of the current setup a volume, unless they have one.
func (c *comparison) mountVolumes(ctx context.Context) error {
	for len(c.volumes) < c.setup.nodes() {
		v, err := c.mountVolume(ctx, c.plan.volume.of(c.setup))
		if err != nil {
			c.unmountVolumes()
			return err
		}
		c.volumes = append(c.volumes, v)
	}
	return nil
}

func (c *comparison) mountVolume(ctx context.Context, shape *volumeShape) (*volume, error) {
	base, err := os.MkdirTemp(c.opts.dir, "perf-volume-*")
	if err != nil {
		return nil, err
	}
	v, ready := &volume{dir: filepath.Join(base, "mount")}, make(chan struct{})
	mounted := sync.OnceFunc(func() { close(ready) })
	number := func(v float64) string { return strconv.FormatFloat(v, 'f', -1, 64) }
	v.proc, err = process.Spawn(nil, func(line string) {
		if strings.TrimSpace(line) == "ready" {
			mounted()
		}
	}, c.bin("volume"), "-dir", v.dir, "-gb", number(shape.gb), "-mb", number(shape.mb), "-iops", number(shape.iops), "-latency", shape.latency.String())
	if err != nil {
		_ = os.Remove(base) // a leftover is in the temporary directory
		return nil, err
	}
	select {
	case <-ready:
		return v, nil
	case <-v.proc.Done():
		err = fmt.Errorf("%w: %s", errSkipped, strings.TrimSpace(v.proc.Tail()))
	case <-ctx.Done():
		err = ctx.Err()
	}
	v.close()
	return nil, err
}

// close unmounts the volume. It says so if a mount is left.
func (v *volume) close() {
	v.proc.Stop(patience)
	_ = os.Remove(v.dir) // it does not exist after an early failure
	if err := os.Remove(filepath.Dir(v.dir)); err != nil {
		fmt.Printf("WARNING: a volume was not removed: %v: %s\n", err, v.proc.Tail())
	}
}

func (s *suite) unmountVolumes() {
	for _, v := range s.volumes {
		v.close()
	}
	s.volumes = nil
}
