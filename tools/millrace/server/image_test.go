package server

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"

	"millrace/internal/testkit/must"
	"millrace/tools/millrace/cli"
)

func TestContainerUsesLogDirsUnlessRecordsWouldBeLost(t *testing.T) {
	used, moved, empty, volume, layer := usedDir(t), usedDir(t), t.TempDir(), t.TempDir(), t.TempDir()
	defer func(own func(string) bool) { onVolume = own }(onVolume)
	onVolume = func(dir string) bool { return dir == volume }
	for name, c := range map[string]struct{ image, file, want, warning string }{
		"a volume":                  {empty, "log.dirs=" + volume, volume, ""},
		"log.dir":                   {empty, "log.dir=" + volume, volume, ""},
		"no log.dirs":               {empty, "num.partitions=2", empty, ""},
		"no volume":                 {empty, "log.dirs=" + layer, empty, "no volume is mounted at " + layer},
		"data that has been moved":  {empty, "log.dirs=" + moved, moved, ""},
		"an upgrade":                {used, "log.dirs=" + volume, used, "move everything in " + used},
		"a disk beside the default": {used, "log.dirs=" + used + "," + volume, used + "," + volume, ""},
		"a value that was ignored":  {used, "log.dirs=${file:/a:b}", used, "log.dirs is not used"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(cli.ImageDataDir, c.image)
			t.Setenv("MILLRACE_CONFIG", file(t, c.file+"\n"))
			p := must.Get(planOf(t))
			dirs, warnings := strings.Join(p.config.DataDirs(), ","), strings.Join(p.warnings, "\n")
			if dirs != c.want || !strings.Contains(warnings, c.warning) || (c.warning == "") != (warnings == "") {
				t.Errorf("the directories are %s, want %s; the warnings are %q", dirs, c.want, warnings)
			}

			command := pflag.NewFlagSet("user add", pflag.ContinueOnError)
			command.String("data-dir", "", "")
			if must.OK(t, FollowImageConfig(command)); os.Getenv(cli.ImageDataDir) != c.want {
				t.Errorf("other commands use %s", os.Getenv(cli.ImageDataDir))
			}

			t.Setenv("MILLRACE_DATA_DIR", c.image)
			if got := must.Get(planOf(t)).config.DataDirs(); !slices.Equal(got, []string{c.image}) {
				t.Errorf("the user's variable has yielded to %q", got)
			}
		})
	}
}

func TestContainerTakesSeveralListenersFromItsFile(t *testing.T) {
	t.Setenv(cli.ImageDataDir, t.TempDir())
	t.Setenv("MILLRACE_IMAGE_BIND_ADDR", "0.0.0.0")
	for text, want := range map[string][]string{
		"":                                     {"0.0.0.0:9092"},
		"listeners=PLAINTEXT://localhost:9000": {"0.0.0.0:9000"},
		"listeners=A://127.0.0.1:9000,B://127.0.0.2:9001\nlistener.security.protocol.map=A:PLAINTEXT,B:PLAINTEXT": {"127.0.0.1:9000", "127.0.0.2:9001"},
	} {
		if p := must.Get(planOf(t, "--config", file(t, text+"\n"))); !slices.Equal(p.listen, want) {
			t.Errorf("%q: the addresses are %q", text, p.listen)
		}
	}
}
