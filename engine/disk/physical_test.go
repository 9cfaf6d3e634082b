package disk

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// sysfsWith makes a folder with some files and symbolic links.
func sysfsWith(t *testing.T, files, links map[string]string) string {
	sys := t.TempDir()
	for name, text := range files {
		path := filepath.Join(sys, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	for link, to := range links {
		link, to = filepath.Join(sys, link), filepath.Join(sys, to)
		if err := errors.Join(os.MkdirAll(filepath.Dir(link), 0o755), os.MkdirAll(to, 0o755), os.Symlink(to, link)); err != nil {
			t.Fatal(err)
		}
	}
	return sys
}

func TestVolumesAreTracedToTheirHardware(t *testing.T) {
	sys := sysfsWith(t, map[string]string{
		"sda/sda1/partition": "1\n", "sda/sda2/partition": "2\n", "sdb/sdb1/partition": "1\n", "md0/md0p1/partition": "1\n",
		"nvme0/model": "SAMSUNG MZQL23T8HCLS\n", "nvme0/transport": "pcie\n", "nvme0/nvme0n2/nvme0n2p1/partition": "1\n",
		"nvme-subsys1/model": "KIOXIA KCM6XRUL\n", "nvme1/transport": "pcie\n",
		"nvme2/model": "nvme_card-pd\n", "nvme2/transport": "pcie\n",
		"nvme3/model": "Linux\n", "nvme3/transport": "tcp\n",
	}, map[string]string{
		"sda/device": "0:0:0:0", "dm-0/slaves/sda1": "sda/sda1", "dm-1/slaves/dm-0": "dm-0",
		"dm-2/slaves/sda1": "sda/sda1", "dm-2/slaves/sda2": "sda/sda2", "md0/slaves/sdb1": "sdb/sdb1", "md0/slaves/sda2": "sda/sda2",
		"nvme0/nvme0n1/device": "nvme0", "nvme0/nvme0n2/device": "nvme0", "nvme-subsys1/nvme1n1/device": "nvme-subsys1", "nvme-subsys1/nvme1": "nvme1",
		"nvme2/nvme2n1/device": "nvme2", "nvme3/nvme3n1/device": "nvme3",
	})
	for device, want := range map[string]string{
		"sda": "sda", "sda/sda1": "sda", "dm-0": "sda", "dm-1": "sda", "dm-2": "sda", "md0": "sda sdb", "md0/md0p1": "sda sdb",
		"nvme0/nvme0n1": "nvme0", "nvme0/nvme0n2/nvme0n2p1": "nvme0", "nvme-subsys1/nvme1n1": "nvme-subsys1",
		"nvme2/nvme2n1": "nvme2n1", "nvme3/nvme3n1": "nvme3n1", "none": "",
	} {
		if got := strings.Join(physicalNames([]string{filepath.Join(sys, device)}), " "); got != want {
			t.Errorf("%s is on %q, want %q", device, got, want)
		}
	}
}

func TestDatasetsAreTracedToTheirPool(t *testing.T) {
	const mounts = "30 1 0:41 / /tank rw shared:9 - zfs tank rw\n31 30 0:42 / /tank/a rw - zfs tank/data/a rw\n32 1 0:43 / /b rw - zfs fast/b rw\n"
	for number, want := range map[string][]string{"0:41": {"the ZFS pool tank"}, "0:42": {"the ZFS pool tank"}, "0:43": {"the ZFS pool fast"}, "0:4": nil} {
		if got := zfsPool(mounts, number); !slices.Equal(got, want) {
			t.Errorf("%s is on %q, want %q", number, got, want)
		}
	}
}

func TestVolumesWithACommonDiskAreOneGroup(t *testing.T) {
	var groups diskGroups
	for range 2 {
		for _, c := range [][2]string{{"sdb", "sdb"}, {"sda sdb", "sdb"}, {"sda", "sdb"}, {"sdc sdd", "sdc"}, {"sdd", "sdc"}, {"sdb sdc", "sdb"}} {
			if got := groups.name(strings.Fields(c[0])); got != c[1] {
				t.Errorf("a volume on %s is in the group %s, want %s", c[0], got, c[1])
			}
		}
	}
}
