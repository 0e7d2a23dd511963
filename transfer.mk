.PHONY: bench-sftp

bench-sftp: ## compare a warm SFTP read with OpenSSH's server on the local disk (as root)
	$(GO) test -count=1 ./e2e/transfer -run '^$$' -bench SFTPRead -benchtime 5x
