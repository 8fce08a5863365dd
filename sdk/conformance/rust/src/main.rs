//! The Rust SDK's driver for the conformance scenario. sdk/conformance/README.md describes the protocol.
#![forbid(unsafe_code)]

mod command;
mod operations;
mod output;

use std::cell::RefCell;
use std::collections::HashMap;
use std::rc::Rc;

use eunoe_client::{Client, ClientError};
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::task::{LocalSet, spawn_local};

use crate::command::Command;
use crate::output::{Failure, Output};

type Clients = Rc<RefCell<HashMap<String, Client>>>;

#[tokio::main]
async fn main() -> Result<(), Failure> {
    LocalSet::new().run_until(serve()).await
}

async fn serve() -> Result<(), Failure> {
    let clients = Clients::default();
    let mut lines = BufReader::new(tokio::fs::File::open("/dev/stdin").await?).lines();
    while let Some(line) = lines.next_line().await? {
        let command: Command = serde_json::from_str(&line)?;
        let clients = Rc::clone(&clients);
        spawn_local(async move {
            if let Err(failure) = respond(command, &clients).await {
                eprintln!("{failure}");
                std::process::exit(1);
            }
        });
    }
    Ok(())
}

async fn respond(command: Command, clients: &Clients) -> Result<(), Failure> {
    let output = Output(command.id);
    match Box::pin(execute(command, clients, output)).await {
        Ok(result) => output.ok(&result),
        Err(failure) => output.error(&*failure.downcast::<ClientError>()?),
    }
}

async fn execute(command: Command, clients: &Clients, output: Output) -> Result<Value, Failure> {
    if command.op == "connect" {
        let client = Client::connect(command.context()).await?;
        clients.borrow_mut().insert(command.client, client);
        return Ok(json!({}));
    }
    let client = clients.borrow().get(&command.client).cloned();
    let client = client.ok_or("unknown client")?;
    Box::pin(operations::run(&client, &command, output)).await
}
