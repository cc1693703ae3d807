<?php
// symfony.php SCHEME: sends with Symfony Mailer, one message for each person. The order comes as JSON on standard input.
foreach (['Mailer', 'HttpClient', 'Mailer/Bridge/Mailgun', 'Mailer/Bridge/Sendgrid'] as $component) {
    require "Symfony/Component/$component/autoload.php";
}

use Symfony\Component\HttpClient\HttpClient;
use Symfony\Component\Mailer\Transport;
use Symfony\Component\Mime\Address;
use Symfony\Component\Mime\Email;

$order = json_decode(stream_get_contents(STDIN));
$login = $argv[1] === 'sendgrid+api' ? $order->secret : "$order->secret:shop.example";
$dsn = "$argv[1]://$login@" . substr($order->url, strlen('https://'));
$transport = Transport::fromDsn($dsn, null, HttpClient::create(['cafile' => $order->ca]));
$ids = [];
foreach ($order->people as $p) {
    $email = (new Email())->from(new Address('news@shop.example', $order->author))->to(new Address($p->address, $p->name))
        ->subject("Für $p->name")->text("Code $p->code")->html('<img src="cid:logo">')->embed('GIF89a', 'logo', 'image/gif')
        ->attach(base64_decode($order->file), $order->filename, 'application/pdf');
    $ids[] = $transport->send($email)->getMessageId();
}
echo json_encode($ids), "\n";
