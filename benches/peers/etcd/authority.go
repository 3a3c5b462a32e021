package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"time"
)

// A certificate authority for one server and its clients. All certificates share its key.
type authority struct {
	key         *ecdsa.PrivateKey
	certificate *x509.Certificate
}

func newAuthority() *authority {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must("create a key", err)
	template := &x509.Certificate{Subject: pkix.Name{CommonName: "authority"}, IsCA: true, KeyUsage: x509.KeyUsageCertSign}
	a := &authority{key, template}
	a.certificate, err = x509.ParseCertificate(a.sign(template))
	must("read a certificate", err)
	return a
}

func (a *authority) sign(template *x509.Certificate) []byte {
	template.NotBefore = time.Now().Add(-time.Hour)
	template.NotAfter = time.Now().Add(time.Hour)
	template.BasicConstraintsValid = true
	signed, err := x509.CreateCertificate(rand.Reader, template, a.certificate, a.key.Public(), a.key)
	must("sign a certificate", err)
	return signed
}

func (a *authority) issue(name string) []tls.Certificate {
	signed := a.sign(&x509.Certificate{Subject: pkix.Name{CommonName: name}, IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}})
	return []tls.Certificate{{Certificate: [][]byte{signed}, PrivateKey: a.key}}
}

func (a *authority) pool() *x509.CertPool {
	pool := x509.NewCertPool()
	pool.AddCert(a.certificate)
	return pool
}

// Writes a server's files, and returns the flags with which it takes the names in certificates as logins.
func (a *authority) serverFlags(dir string) []string {
	write := func(name, kind string, content []byte) string {
		path := filepath.Join(dir, name)
		must("write "+path, os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: content}), 0o600))
		return path
	}
	key, err := x509.MarshalPKCS8PrivateKey(a.key)
	must("encode a key", err)
	return []string{"--client-cert-auth", "--trusted-ca-file", write("ca.crt", "CERTIFICATE", a.certificate.Raw),
		"--cert-file", write("server.crt", "CERTIFICATE", a.issue("server")[0].Certificate[0]),
		"--key-file", write("server.key", "PRIVATE KEY", key)}
}
