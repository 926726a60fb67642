// The client process for etcd, on etcd's own client library, so that a slower library does not limit its figures.
// It implements the protocol of load-client.ts, as network-client-process.ts does for our servers.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"sort"
	"strings"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/clientv3"
)

const keys = 100
const leaseSeconds = 3600

var value = strings.Repeat("a", 100)
var background = context.Background()

type load struct {
	Kind     string
	Servers  []string
	InFlight int
	Calls    int
	Seconds  float64
}

type reply map[string]any

type connection struct {
	*clientv3.Client
	lease clientv3.LeaseID
}

var secure *tls.Config
var connections = map[string][]*connection{}
var nextKey atomic.Int64

func connectionsFor(l load) (chosen []*connection, err error) {
	used := map[string]int{}
	for _, server := range l.Servers {
		if used[server] == len(connections[server]) {
			client, err := clientv3.New(clientv3.Config{Endpoints: []string{server}, TLS: secure})
			if err != nil {
				return nil, err
			}
			connections[server] = append(connections[server], &connection{Client: client})
		}
		chosen = append(chosen, connections[server][used[server]])
		used[server]++
	}
	return chosen, nil
}

// All locks of a connection share one lease, and a lock is a single transaction: less work than the library's own lock.
func (c *connection) lock(timesRelease bool) (time.Duration, error) {
	if c.lease == clientv3.NoLease {
		lease, err := c.Grant(background, leaseSeconds)
		if err != nil {
			return 0, err
		}
		c.lease = lease.ID
	}
	start := time.Now()
	isFree := clientv3.Compare(clientv3.CreateRevision("lock"), "=", 0)
	result, err := c.Txn(background).If(isFree).Then(clientv3.OpPut("lock", "", clientv3.WithLease(c.lease))).Commit()
	took := time.Since(start)
	if err != nil {
		return 0, err
	}
	if !result.Succeeded {
		return 0, errors.New("the lock is held")
	}
	_, err = c.Delete(background, "lock")
	if timesRelease {
		took = time.Since(start)
	}
	return took, err
}

func (c *connection) call(kind string) (took time.Duration, err error) {
	key := fmt.Sprint("k", nextKey.Add(1)%keys)
	start := time.Now()
	switch kind {
	case "write":
		_, err = c.Put(background, key, value)
	case "read":
		_, err = c.Get(background, key)
	default:
		return c.lock(kind == "lock")
	}
	return time.Since(start), err
}

func measure(l load) reply {
	chosen, err := connectionsFor(l)
	if err != nil {
		return reply{"error": err.Error()}
	}
	times := make([][]float64, l.InFlight)
	done := make(chan error)
	start := time.Now()
	for i := range times {
		go func(c *connection, own *[]float64) {
			var took time.Duration
			var err error
			for err == nil && (len(*own) < l.Calls || time.Since(start).Seconds() < l.Seconds) {
				took, err = c.call(l.Kind)
				*own = append(*own, took.Seconds()*1000)
			}
			done <- err
		}(chosen[i%len(chosen)], &times[i])
	}
	for range times {
		if failure := <-done; failure != nil {
			err = failure
		}
	}
	seconds := time.Since(start).Seconds()
	if err != nil {
		return reply{"error": err.Error()}
	}
	calls, medianMs := 0, 0.0
	for _, own := range times {
		sort.Float64s(own)
		calls += len(own)
		medianMs += own[len(own)/2] / float64(len(times))
	}
	return reply{"calls": calls, "medianMs": medianMs, "perSecond": float64(calls) / seconds}
}

func main() {
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var access struct{ Ca string }
	in.Decode(&access)
	if access.Ca != "" {
		secure = &tls.Config{RootCAs: x509.NewCertPool()}
		secure.RootCAs.AppendCertsFromPEM([]byte(access.Ca))
	}
	out.Encode(reply{})
	for l := (load{}); in.Decode(&l) == nil; l = (load{}) {
		out.Encode(measure(l))
	}
}
