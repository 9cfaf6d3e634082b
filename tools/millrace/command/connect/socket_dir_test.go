package connect

import (
	"errors"
	"net"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"

	"millrace/tools/millrace/admin"
)

func TestTheSocketIsFoundAmongSeveralDataDirectories(t *testing.T) {
	home, other := t.TempDir(), t.TempDir()
	t.Chdir(home) // the path of a socket must be short
	socket, err := net.Listen("unix", admin.SocketName)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	for _, args := range [][]string{{"--data-dir", home, "--data-dir", other}, {"--data-dir", other + "," + home}, {"--data-dir", home}} {
		cmd := new(cobra.Command)
		o := new(OperatorClient).Register(cmd)
		if err := cmd.ParseFlags(args); err != nil {
			t.Fatal(err)
		}
		if dir, err := FindBroker(t.Context(), o.DataDir); dir != home || err != nil {
			t.Errorf("%v: %q, %v", args, dir, err)
		}
	}
	if _, err := FindBroker(t.Context(), other+","+filepath.Join(other, "none")); !errors.Is(err, errNoBrokerHere) {
		t.Errorf("without the home: %v", err)
	}
}
