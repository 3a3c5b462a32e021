//! A no-op etcd KV service, which measures the cost of gRPC alone.

use std::pin::Pin;

use quorate_proto::etcdserverpb::{
    CompactionRequest, CompactionResponse, DeleteRangeRequest, DeleteRangeResponse, PutRequest, PutResponse,
    RangeRequest, RangeResponse, RangeStreamResponse, ResponseHeader, TxnRequest, TxnResponse,
};
use tokio_stream::Stream;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::{Request, Response, Status};

use stubs::kv_server::{Kv, KvServer};

#[allow(missing_docs, dead_code, unreachable_pub, clippy::all, reason = "generated")]
mod stubs {
    include!("../../../../crates/server/src/stubs/tonic/etcdserverpb.rs");
}

/// The server's stubs expect `net::Codec`. The baseline uses tonic's own codec.
mod net {
    pub(crate) use tonic_prost::ProstCodec as Codec;
}

struct NoOpKv;

/// A header as large as a real member's.
fn header() -> Option<ResponseHeader> {
    Some(ResponseHeader { cluster_id: 1 << 60, member_id: 1 << 61, revision: 100_000, raft_term: 2 })
}

#[tonic::async_trait]
impl Kv for NoOpKv {
    type RangeStreamStream = Pin<Box<dyn Stream<Item = Result<RangeStreamResponse, Status>> + Send>>;

    async fn range(&self, _: Request<RangeRequest>) -> Result<Response<RangeResponse>, Status> {
        Ok(Response::new(RangeResponse { header: header(), ..Default::default() }))
    }

    async fn range_stream(&self, _: Request<RangeRequest>) -> Result<Response<Self::RangeStreamStream>, Status> {
        Err(Status::unimplemented("only Put and Range are served"))
    }

    async fn put(&self, _: Request<PutRequest>) -> Result<Response<PutResponse>, Status> {
        Ok(Response::new(PutResponse { header: header(), ..Default::default() }))
    }

    async fn delete_range(&self, _: Request<DeleteRangeRequest>) -> Result<Response<DeleteRangeResponse>, Status> {
        Err(Status::unimplemented("only Put and Range are served"))
    }

    async fn txn(&self, _: Request<TxnRequest>) -> Result<Response<TxnResponse>, Status> {
        Err(Status::unimplemented("only Put and Range are served"))
    }

    async fn compact(&self, _: Request<CompactionRequest>) -> Result<Response<CompactionResponse>, Status> {
        Err(Status::unimplemented("only Put and Range are served"))
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    println!("{{\"client_urls\":[\"http://{}\"]}}", listener.local_addr()?);
    let server = tonic::transport::Server::builder().add_service(KvServer::new(NoOpKv));
    server.serve_with_incoming(TcpListenerStream::new(listener)).await?;
    Ok(())
}
