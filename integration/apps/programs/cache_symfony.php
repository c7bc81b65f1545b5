<?php
// Symfony's part in TestFrameworksKeepWhatIsNoCache, which describes the variables and the output.
require_once 'Symfony/Component/Cache/autoload.php';
require_once 'Symfony/Component/HttpFoundation/autoload.php';
require_once 'Symfony/Component/Lock/autoload.php';

use Symfony\Component\Cache\Adapter\RedisTagAwareAdapter;
use Symfony\Component\HttpFoundation\Session\Storage\Handler\RedisSessionHandler;
use Symfony\Component\Lock\LockFactory;
use Symfony\Component\Lock\Store\RedisStore;

$redis = RedisTagAwareAdapter::createConnection('redis://' . getenv('APP_ADDR'));
$cache = new RedisTagAwareAdapter($redis, 'cache');
$locks = new LockFactory(new RedisStore($redis));
$sessions = new RedisSessionHandler($redis);

// readPrice returns the cached price, and caches the current one if there is none.
function readPrice(RedisTagAwareAdapter $cache, int $current): int
{
    return $cache->get('price', function ($item) use ($current) {
        $item->tag('product');
        return $current;
    }, 0.0);
}

$sessions->write('id', 'ada');
$lock = $locks->createLock('report', 3600);
$lock->acquire() or throw new Exception('the lock is taken');
$cache->save($cache->getItem('unread')->set(1)->tag('idle'));

for ($i = 0; $i < getenv('APP_PAGES'); $i++) {
    readPrice($cache, 10); // A read keeps the item in the cache, but does not touch the set of its tag.
    $page = $cache->getItem("page$i")->set(random_bytes(getenv('APP_PAGE_BYTES')));
    $cache->save($page) or throw new Exception('a write has failed');
}

if (!$cache->hasItem('page0')) {
    echo "page\n";
}
if ($locks->createLock('report', 3600)->acquire()) {
    echo "lock\n";
}
$cache->invalidateTags(['product']) or throw new Exception('the invalidation has failed');
if (readPrice($cache, 20) !== 20 || !$redis->exists("cache:\0tags\0idle")) {
    echo "tag\n";
}
if ($sessions->read('id') !== 'ada') {
    echo "session\n";
}
