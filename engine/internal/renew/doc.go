// Package renew makes bytes durable whose flush may have failed in an earlier process.
package renew
