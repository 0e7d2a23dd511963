package main

type tenantCommands struct{}
