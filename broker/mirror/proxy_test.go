package mirror_test

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"

	"millrace/broker/protocol/mirrorapi"
	"millrace/internal/testkit/must"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// sourceProxy stands before the source of a rig. It offers lower versions of the requests, and lets a test change responses.
type sourceProxy struct {
	r        *mirrorRig
	listener net.Listener
	target   string
	versions *kversion.Versions
	tamper   atomic.Pointer[func(kmsg.Request, kmsg.Response)]
}

// proxy starts a proxy that offers no more than versions.
func (r *mirrorRig) proxy(versions *kversion.Versions) *sourceProxy {
	p := &sourceProxy{r: r, listener: must.Get(net.Listen("tcp", "127.0.0.1:0")), target: r.source.Addr().String(), versions: versions}
	var running sync.WaitGroup
	running.Go(func() {
		for conn, err := p.listener.Accept(); err == nil; conn, err = p.listener.Accept() {
			running.Go(func() { p.serve(conn) })
		}
	})
	r.t.Cleanup(func() {
		_ = p.listener.Close()
		running.Wait()
	})
	return p
}

// start starts the mirror with the proxy for its source.
func (p *sourceProxy) start(s mirrorapi.Start) *mirrorapi.Started {
	p.r.t.Helper()
	s.From = []string{p.listener.Addr().String()}
	return p.r.do(mirrorapi.Request{Start: &s}).Started
}

// onFetch lets f change each Fetch response.
func (p *sourceProxy) onFetch(f func(*kmsg.FetchRequest, *kmsg.FetchResponse)) {
	p.tamper.Store(new(func(req kmsg.Request, resp kmsg.Response) {
		if fetch, ok := req.(*kmsg.FetchRequest); ok {
			f(fetch, resp.(*kmsg.FetchResponse))
		}
	}))
}

// serve passes on one request at a time, until either side closes its connection or the test ends.
func (p *sourceProxy) serve(client net.Conn) {
	defer func() { _ = client.Close() }()
	source, err := net.Dial("tcp", p.target)
	if err != nil {
		return
	}
	defer func() { _ = source.Close() }()
	defer context.AfterFunc(p.r.t.Context(), func() { _, _ = client.Close(), source.Close() })()
	for {
		request, err := readFrame(client)
		if err != nil || writeFrame(source, request) != nil {
			return
		}
		response, err := readFrame(source)
		if err != nil || writeFrame(client, p.rewrite(request, response)) != nil {
			return
		}
	}
}

func readFrame(r io.Reader) ([]byte, error) {
	var size uint32
	if err := binary.Read(r, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	frame := make([]byte, size)
	_, err := io.ReadFull(r, frame)
	return frame, err
}

func writeFrame(w io.Writer, frame []byte) error {
	_, err := w.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...))
	return err
}

// rewrite returns the response to a request as the proxy sends it.
func (p *sourceProxy) rewrite(request, response []byte) []byte {
	in, out := kbin.Reader{Src: request}, kbin.Reader{Src: response[4:]}
	req := kmsg.RequestForKey(in.Int16())
	req.SetVersion(in.Int16())
	in.Int32()
	in.NullableString()
	resp, versions := req.ResponseKind(), req.Key() == kmsg.ApiVersions.Int16()
	if newest, ok := p.versions.LookupMaxKeyVersion(req.Key()); !versions && (!ok || req.GetVersion() > newest) {
		p.r.t.Errorf("the source does not offer version %d of %s", req.GetVersion(), kmsg.NameForKey(req.Key()))
	}
	if req.IsFlexible() {
		if kmsg.SkipTags(&in); !versions {
			kmsg.SkipTags(&out)
		}
	}
	if versions && response[5] != 0 {
		return response // the client tries a lower version
	}
	if err := errors.Join(req.ReadFrom(in.Src), resp.ReadFrom(out.Src)); err != nil {
		p.r.t.Error(err)
	}
	p.disguise(resp)
	if f := p.tamper.Load(); f != nil {
		(*f)(req, resp)
	}
	return resp.AppendTo(slices.Clone(response[:len(response)-len(out.Src)]))
}

// disguise gives a response the proxy's versions and address.
func (p *sourceProxy) disguise(resp kmsg.Response) {
	port := int32(p.listener.Addr().(*net.TCPAddr).Port)
	switch resp := resp.(type) {
	case *kmsg.ApiVersionsResponse:
		resp.ApiKeys = slices.DeleteFunc(resp.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return !p.versions.HasKey(k.ApiKey) })
		for i, k := range resp.ApiKeys {
			newest, _ := p.versions.LookupMaxKeyVersion(k.ApiKey)
			resp.ApiKeys[i].MinVersion, resp.ApiKeys[i].MaxVersion = min(k.MinVersion, newest), min(k.MaxVersion, newest)
		}
	case *kmsg.MetadataResponse:
		for i := range resp.Brokers {
			resp.Brokers[i].Port = port
		}
	case *kmsg.FindCoordinatorResponse:
		resp.Port = port
		for i := range resp.Coordinators {
			resp.Coordinators[i].Port = port
		}
	}
}

// eachFetched calls f for the partitions of a response.
func eachFetched(resp *kmsg.FetchResponse, f func(*kmsg.FetchResponseTopicPartition)) {
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			f(&t.Partitions[i])
		}
	}
}
