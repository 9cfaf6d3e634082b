package connect

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"

	"millrace/tools/millrace/admin"
	"millrace/tools/millrace/cli"
)

const (
	defaultAdminPort = "9644"
	// clusterAnswerMax bounds how many bytes of an answer are read.
	clusterAnswerMax = 64 << 20
)

// AskSocket sends a request to the broker that runs on a data directory.
func AskSocket(ctx context.Context, dir, method, path string, body []byte, answer any) error {
	client := &http.Client{Transport: admin.SocketTransport(dir)}
	defer client.CloseIdleConnections()
	return Ask(ctx, client, method, "http://localhost/cluster"+path, body, answer)
}

// Ask sends a request and decodes the JSON of its response into answer. A *string takes the response as it is.
func Ask(ctx context.Context, client *http.Client, method, url string, body []byte, answer any) error {
	req, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return cli.Usage(err)
	}
	if method == http.MethodPost {
		req.Header.Set(admin.HeaderGuard, "1")
		req.Header.Set("Content-Type", "application/json")
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }() // everything needed was read
	text, err := io.ReadAll(io.LimitReader(resp.Body, clusterAnswerMax))
	if err != nil {
		return err
	}
	if resp.StatusCode >= http.StatusBadRequest {
		return admin.Refused(resp, text)
	}
	if answer == nil || resp.StatusCode == http.StatusNoContent {
		return nil
	}
	if plain, ok := answer.(*string); ok {
		*plain = string(text)
		return nil
	}
	if err := json.Unmarshal(text, answer); err != nil {
		return fmt.Errorf("response of %s: %w", url, err)
	}
	return nil
}
