.PHONY: smb-judges

smb-judges: ## test SMB with the kernel's cifs client and smbtorture (as root)
	tools=$$(e2e/tools.sh) && eval "$$tools" && SPOKEFS_REQUIRE_TOOLS=1 $(GO) test -count=1 -v -timeout 30m -run 'KernelClient|Smbtorture' ./e2e/smb -judges
