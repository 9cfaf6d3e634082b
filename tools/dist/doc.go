// Dist packs the released binaries for installation: a tarball, a deb and an rpm for each architecture, one
// OCI image archive for all of them, the Helm chart, and SHA256SUMS. It needs no packaging tools and no container engine.
//
//	dist -version 0.10.0 -bin amd64=bin/millrace-amd64 -bin arm64=bin/millrace-arm64 -out dist
//
// `make dist` builds the binaries and calls it. The same inputs give the same bytes: all times in the archives are
// that of the commit (SOURCE_DATE_EPOCH).
//
//	main.go      flags, checksums
//	binary.go    checks a binary, and collects the licences of what it links
//	tarball.go   what an installation by hand needs, and the chart
//	manual.go    the manual and what it links to, from manual.txt
//	packages.go  deb and rpm, from package.yaml and scripts/
//	image.go     the OCI image, with the public root certificates
//	test.sh      installs, upgrades and removes the deb
//
// The tests of the chart are here, too (`make chart-test`). kube_*_test.go stand in for Helm and Kubernetes, chart_*.go
// check what is rendered, and rollout_test.go runs the pods as processes. tools/test/kubetest uses a real Kubernetes.
package main
