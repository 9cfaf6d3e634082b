package doctor

import "testing"

func TestSmallSocketBuffersAreNoted(t *testing.T) {
	got := bufferFindings("net.ipv4.tcp_wmem", "4096\t16384\t4194304")
	if len(got) != 1 || got[0].Verdict != Note || got[0].Advice != "sysctl -w net.ipv4.tcp_wmem='4096 16384 16777216'" {
		t.Errorf("the kernel's default: %v", got)
	}
	for _, value := range []string{"4096 16384 16777216", "4096 131072 33554432", ""} {
		if got := bufferFindings("net.ipv4.tcp_rmem", value); got != nil {
			t.Errorf("%q: %v", value, got)
		}
	}
	if got := buffersCheck(t.Context(), Options{}); got != nil {
		t.Errorf("a standalone broker: %v", got)
	}
}
