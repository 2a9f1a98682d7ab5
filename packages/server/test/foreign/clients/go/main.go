// Carries out the calls of clients.slow.test.ts with etcd's own client: a line of words in, a line with the answer out.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"os"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

var (
	background = context.Background()
	client     *clientv3.Client
	session    *concurrency.Session
	mutex      *concurrency.Mutex
	election   *concurrency.Election
	watch      clientv3.WatchChan
	ca         = os.Args[1]
)

// connect takes an endpoint, the files of a certificate, a user and a password; "-" stands for none.
func connect(words []string) error {
	pem, err := os.ReadFile(ca)
	if err != nil {
		return err
	}
	trusted := x509.NewCertPool()
	trusted.AppendCertsFromPEM(pem)
	config := clientv3.Config{Endpoints: words[:1], TLS: &tls.Config{RootCAs: trusted}}
	if words[1] != "-" {
		pair, err := tls.LoadX509KeyPair(words[1], words[2])
		if err != nil {
			return err
		}
		config.TLS.Certificates = []tls.Certificate{pair}
	}
	if words[3] != "-" {
		config.Username, config.Password = words[3], words[4]
	}
	client, err = clientv3.New(config)
	return err
}

func get(key string) (string, error) {
	found, err := client.Get(background, key)
	if err != nil || len(found.Kvs) == 0 {
		return "nothing", err
	}
	return string(found.Kvs[0].Value), nil
}

// swap changes the value of a key if it is the expected one.
func swap(key, expected, value string) (string, error) {
	is := clientv3.Compare(clientv3.Value(key), "=", expected)
	done, err := client.Txn(background).If(is).Then(clientv3.OpPut(key, value)).Else(clientv3.OpGet(key)).Commit()
	if err != nil {
		return "", err
	}
	return strconv.FormatBool(done.Succeeded), nil
}

// lease writes a key that ends with its lease, renews the lease, and revokes it.
func lease(key string) (string, error) {
	granted, err := client.Grant(background, 60)
	if err != nil {
		return "", err
	}
	if _, err = client.Put(background, key, "leased", clientv3.WithLease(granted.ID)); err != nil {
		return "", err
	}
	renewed, err := client.KeepAliveOnce(background, granted.ID)
	if err != nil {
		return "", err
	}
	before, err := get(key)
	if err != nil {
		return "", err
	}
	if _, err = client.Revoke(background, granted.ID); err != nil {
		return "", err
	}
	after, err := get(key)
	return fmt.Sprintf("%d %s %s", renewed.TTL, before, after), err
}

func event() string {
	for answer := range watch {
		for _, one := range answer.Events {
			return fmt.Sprintf("%s %s %s", one.Type, one.Kv.Key, one.Kv.Value)
		}
	}
	return "the watch ended"
}

func inSession(work func() error) (err error) {
	if session, err = concurrency.NewSession(client); err != nil {
		return err
	}
	return work()
}

func answer(call string, words []string) (said string, err error) {
	said = "done"
	switch call {
	case "connect":
		err = connect(words)
	case "put":
		_, err = client.Put(background, words[0], words[1])
	case "get":
		said, err = get(words[0])
	case "swap":
		said, err = swap(words[0], words[1], words[2])
	case "lease":
		said, err = lease(words[0])
	case "watch":
		watch = client.Watch(background, words[0], clientv3.WithPrefix(), clientv3.WithCreatedNotify())
		<-watch
	case "event":
		said = event()
	case "lock":
		err = inSession(func() error {
			mutex = concurrency.NewMutex(session, words[0])
			return mutex.Lock(background)
		})
	case "unlock":
		if err = mutex.Unlock(background); err == nil {
			err = session.Close()
		}
	case "lead":
		err = inSession(func() error {
			election = concurrency.NewElection(session, words[0])
			return election.Campaign(background, words[1])
		})
	case "resign":
		if err = election.Resign(background); err == nil {
			err = session.Close()
		}
	case "close":
		err = client.Close()
	default:
		err = fmt.Errorf("unknown call: %s", call)
	}
	return said, err
}

func main() {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		said, err := answer(words[0], words[1:])
		if err != nil {
			said = fmt.Sprintf("%T: %v", err, err)
		}
		fmt.Println(said)
	}
}
